spring.task.scheduling.pool.size: 8
server.address: 127.0.0.1
management.endpoints.web.exposure.include: health,metrics
management.endpoint.health.show-details: always
spring.datasource.username: postgres
spring.integration.jdbc.initialize-schema: never
---
spring.config.activate.on-profile: "!jdbc & !database"
spring.autoconfigure.exclude:
  - org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration
  - org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration
---
spring.config.activate.on-profile: jdbc
loquet.enabled: false
