<?xml version="1.0" encoding="UTF-8"?>
<!-- Pins Redisson and ShedLock for ../build.sh, which only copies the dependencies. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>loquet</groupId>
  <artifactId>callers</artifactId>
  <version>0</version>
  <dependencies>
    <dependency>
      <groupId>org.redisson</groupId>
      <artifactId>redisson</artifactId>
      <version>4.8.0</version>
    </dependency>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId>
      <artifactId>shedlock-provider-redis-jedis4</artifactId>
      <version>5.12.0</version>
    </dependency>
  </dependencies>
</project>
