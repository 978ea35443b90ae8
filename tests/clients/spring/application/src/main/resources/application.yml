spring.task.scheduling.pool.size: 8
server.address: 127.0.0.1
management.endpoints.web.exposure.include: health,metrics
management.endpoint.health.show-details: always
---
spring.config.activate.on-profile: "!jdbc"
spring.autoconfigure.exclude:
  - org.springframework.boot.autoconfigure.jdbc.DataSourceAutoConfiguration
  - org.springframework.boot.jdbc.autoconfigure.DataSourceAutoConfiguration
---
spring.config.activate.on-profile: jdbc
loquet.enabled: false
spring.datasource.username: postgres
spring.integration.jdbc.initialize-schema: never
