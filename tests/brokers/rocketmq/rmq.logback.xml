<?xml version="1.0" encoding="UTF-8"?>
<!-- Logs warnings to standard error. By default, RocketMQ writes about twenty log files. -->
<configuration>
  <statusListener class="org.apache.rocketmq.logging.ch.qos.logback.core.status.NopStatusListener"/>
  <appender name="OUT" class="org.apache.rocketmq.logging.ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%d %-5level %logger %msg%n</pattern>
    </encoder>
  </appender>
  <root level="WARN">
    <appender-ref ref="OUT"/>
  </root>
</configuration>
