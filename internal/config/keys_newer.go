package config

import "tidemark/internal/kafka/metadata"

// newerBrokerKeys are the broker keys that Kafka 4.4 adds.
var newerBrokerKeys = allSince(metadata.Kafka44,
	key("log.remote.copy.lag.ms", Long, "0", atLeast(-1), Medium,
		"Default for the topic config remote.copy.lag.ms.").is(unsupported),
	key("log.remote.copy.lag.bytes", Long, "-1", atLeast(-1), Medium,
		"Default for the topic config remote.copy.lag.bytes.").is(unsupported),
	key("errors.deadletterqueue.auto.create.topics.enable", Boolean, "false", nil, Medium,
		"Whether the dead-letter topic of a share group is created if it does not exist."),
	key("errors.deadletterqueue.topic.name.prefix", String, "dlq.", nil, Medium,
		"Prefix that the names of dead-letter topics must have."),
	key("group.share.dlq.manager.class.name", String, "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager",
		nil, Medium,
		"Java class that writes DLQ records.").internal().is(unsupported),
	key("group.consumer.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether background threads compute the assignments of consumer groups.").internal().is(noSuchPool),
	key("group.share.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether background threads compute the assignments of share groups.").internal().is(noSuchPool),
	key("group.streams.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether background threads compute the assignments of streams groups.").internal().is(noSuchPool),
	key("group.streams.assignors", List, "sticky", list(listOptions{nonEmpty: true}), Medium,
		"Assignors that streams groups may choose. The first is the default.").is(unsupported),
	key("group.streams.task.offset.interval.ms", Int, "60000", atLeast(1), Medium,
		"Interval in ms at which members report the offsets of their warm-up tasks.").internal().is(unsupported),
	key("group.streams.min.task.offset.interval.ms", Int, "15000", atLeast(1), Medium,
		"Lower bound in ms of a streams group's task offset interval.").internal().is(unsupported),
	key("group.streams.num.warmup.replicas", Int, "2", atLeast(0), Medium,
		"Warm-up tasks that a streams group may have at once.").internal().is(unsupported),
	key("group.streams.max.warmup.replicas", Int, "20", atLeast(0), Medium,
		"Upper bound of a streams group's warm-up tasks.").internal().is(unsupported),
	key("group.streams.rack.aware.assignment.tags", List, "", anyList, Low,
		"Client tags over whose values the standby tasks of a streams group are spread.").is(unsupported),
	nullKey("group.streams.topology.description.plugin.class", Class, nil, Medium,
		"Java class that stores the descriptions of topologies.").is(unsupported),
	key("group.streams.acceptable.recovery.lag", Long, "10000", atLeast(0), Medium,
		"Offsets that a member may lag and still get an active task.").internal().is(unsupported),
	key("sasl.oauthbearer.allow.unverified.audience", Boolean, "false", nil, Low,
		"Whether the broker may start without sasl.oauthbearer.expected.audience, and so not verify whom a token is for."),
	key("sasl.oauthbearer.allow.unverified.issuer", Boolean, "false", nil, Low,
		"Whether the broker may start without sasl.oauthbearer.expected.issuer, and so accept tokens from any issuer."),
)

// newerTopicKeys are the topic keys that Kafka 4.4 adds.
var newerTopicKeys = allSince(metadata.Kafka44,
	key("remote.copy.lag.ms", Long, "0", atLeast(-1), Medium,
		"With remote storage: age in ms from which a closed segment is copied.").is(unsupported),
	key("remote.copy.lag.bytes", Long, "-1", atLeast(-1), Medium,
		"With remote storage: bytes that must follow a closed segment before it is copied.").is(unsupported),
	key("errors.deadletterqueue.group.enable", Boolean, "false", nil, Medium,
		"Whether share groups may use the topic as their dead-letter queue (DLQ)."),
)

// newerGroupKeys are the group keys that Kafka 4.4 adds.
var newerGroupKeys = allSince(metadata.Kafka44,
	key("consumer.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether a background thread computes assignments (consumer groups).").internal().is(noSuchPool),
	key("share.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether a background thread computes assignments (share groups).").internal().is(noSuchPool),
	key("streams.assignor.offload.enable", Boolean, "true", nil, Medium,
		"Whether a background thread computes assignments (streams groups).").internal().is(noSuchPool),
	key("streams.task.offset.interval.ms", Int, "60000", atLeast(1), Medium,
		"Interval in ms at which members report the offsets of warm-up tasks (streams groups).").internal().is(unsupported),
	key("streams.num.warmup.replicas", Int, "2", atLeast(0), Medium,
		"Warm-up tasks that may exist at once (streams groups).").internal().is(unsupported),
	key(rackTagsKey, List, "", anyList, Low,
		"Client tags over whose values standby tasks are spread (streams groups).").is(unsupported),
	key("streams.acceptable.recovery.lag", Long, "10000", atLeast(0), Medium,
		"Offsets that a member may lag and still get an active task (streams groups).").internal().is(unsupported),
	nullKey(assignorKey, String, nil, Medium,
		"One of group.streams.assignors (streams groups).").is(unsupported),
	key(DeadLetterTopicKey, String, "", nil, Medium,
		"Topic that gets a DLQ record for each undeliverable record; empty for none (share groups)."),
	key("errors.deadletterqueue.copy.record.enable", Boolean, "false", nil, Medium,
		"Whether a DLQ record holds the key and value of the original record (share groups)."),
)

const (
	rackTagsKey = "streams.rack.aware.assignment.tags"
	assignorKey = "streams.assignor.name"
)

func allSince(release metadata.Release, keys ...Definition) []Definition {
	for i := range keys {
		keys[i].first = release
	}
	return keys
}
