<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>tidemark</groupId>
  <artifactId>tidemark-junit</artifactId>
  <version>@VERSION@</version>
  <description>A real Kafka broker for JUnit tests, without Docker</description>
  <licenses>
    <license><name>Apache-2.0</name></license>
  </licenses>
</project>
