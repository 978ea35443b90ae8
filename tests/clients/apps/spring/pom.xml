<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars that install_frameworks.sh copies for scheduled/Replica.java.in. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>replica</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter</artifactId><version>4.2.1</version></dependency>
  </dependencies>
</project>
