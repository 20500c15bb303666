package config

// metricKeys configure metrics and the windows of quotas.
var metricKeys = []Definition{
	key("metrics.num.samples", Int, "2", atLeast(1), Low,
		"Samples over which a metric is computed.").is(unsupported),
	key("metrics.sample.window.ms", Long, "30000", atLeast(1), Low,
		"Length in ms of a metric sample.").is(unsupported),
	key("metric.reporters", List, "org.apache.kafka.common.metrics.JmxReporter", anyList, Low,
		"Java classes that publish metrics.").is(unsupported),
	key("metrics.recording.level", String, "INFO", nil, Low,
		"Finest level of metrics that are recorded: INFO, DEBUG, TRACE.").is(unsupported),
	key("kafka.metrics.reporters", List, "", anyList, Low,
		"Java classes that publish the older kind of metrics.").is(unsupported),
	key("kafka.metrics.polling.interval.secs", Int, "10", atLeast(1), Low,
		"Interval in seconds between readings by kafka.metrics.reporters.").is(unsupported),
	key("telemetry.max.bytes", Int, "1048576", atLeast(1), Low,
		"Largest batch of client metrics in bytes that is accepted.").is(unsupported),
	key("quota.window.num", Int, "11", atLeast(1), Low,
		"Number of time windows over which client quotas are measured."),
	key("replication.quota.window.num", Int, "11", atLeast(1), Low,
		"Number of time windows over which replication quotas are measured.").is(inCluster),
	key("alter.log.dirs.replication.quota.window.num", Int, "11", atLeast(1), Low,
		"Number of time windows over which moves between log directories are measured.").is(noSuchPool),
	key("controller.quota.window.num", Int, "11", atLeast(1), Low,
		"Number of time windows over which quotas of topic changes are measured."),
	key("quota.window.size.seconds", Int, "1", atLeast(1), Low,
		"Length in seconds of a time window of client quotas."),
	key("replication.quota.window.size.seconds", Int, "1", atLeast(1), Low,
		"Length in seconds of a time window of replication quotas.").is(inCluster),
	key("alter.log.dirs.replication.quota.window.size.seconds", Int, "1", atLeast(1), Low,
		"Length in seconds of a time window of moves between log directories.").is(noSuchPool),
	key("controller.quota.window.size.seconds", Int, "1", atLeast(1), Low,
		"Length in seconds of a time window of quotas of topic changes."),
	nullKey("client.quota.callback.class", Class, nil, Low,
		"Java class that decides the quotas of clients."),
}

// replicationQuotaKeys exist as dynamic configs only.
var replicationQuotaKeys = []Definition{
	key("leader.replication.throttled.rate", Long, "9223372036854775807", atLeast(0), Medium,
		"Maximum bytes per second that leaders of this broker send to throttled replicas.").is(inCluster),
	key("follower.replication.throttled.rate", Long, "9223372036854775807", atLeast(0), Medium,
		"Maximum bytes per second that throttled followers of this broker receive.").is(inCluster),
	key("replica.alter.log.dirs.io.max.bytes.per.second", Long, "9223372036854775807", atLeast(0), Medium,
		"Maximum bytes per second for moves between the log directories of this broker."),
}
