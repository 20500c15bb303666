package config

import (
	"maps"
	"slices"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

const (
	msPerMinute = 60 * 1000
	msPerHour   = 60 * msPerMinute
)

// The following durations can be configured in several units. The finest unit that is set wins, and results are in ms.

func (n *Node) rollMs() int64 {
	if v := n.values["log.roll.ms"]; !v.null {
		return v.i
	}
	return n.long("log.roll.hours") * msPerHour
}

func (n *Node) jitterMs() int64 {
	if v := n.values["log.roll.jitter.ms"]; !v.null {
		return v.i
	}
	return n.long("log.roll.jitter.hours") * msPerHour
}

func (n *Node) flushMs() int64 {
	if v := n.values["log.flush.interval.ms"]; !v.null {
		return v.i
	}
	return n.long("log.flush.scheduler.interval.ms")
}

// retentionMs returns the retention time, or -1 (no limit) for every negative setting.
func (n *Node) retentionMs() int64 {
	ms := n.long("log.retention.hours") * msPerHour
	if v := n.values["log.retention.minutes"]; !v.null {
		ms = v.i * msPerMinute
	}
	if v := n.values["log.retention.ms"]; !v.null {
		ms = v.i
	}
	return max(ms, -1)
}

// logDefaults returns the default of each topic key, from its broker synonym if it has one.
func (n *Node) logDefaults() map[string]value {
	values := make(map[string]value, topicDefinitions().Len())
	for _, def := range topicDefinitions().ordered {
		v, _ := def.value(nil) // a test checks that all defaults parse
		if synonym, ok := topicSynonyms[def.Name]; ok {
			v = n.values[synonym]
		}
		values[def.Name] = v
	}
	for name, ms := range map[string]int64{
		"segment.ms": n.rollMs(), "segment.jitter.ms": n.jitterMs(), "flush.ms": n.flushMs(),
		"retention.ms": n.retentionMs(),
	} {
		values[name] = value{typ: Long, i: ms}
	}
	return values
}

// SameTopicDefaults reports whether every topic has the same log config on both nodes, including its key index.
func (n *Node) SameTopicDefaults(other *Node) bool {
	same := func(a, b value) bool { return a.null == b.null && a.canonical() == b.canonical() }
	return maps.EqualFunc(n.topicDefaults, other.topicDefaults, same) &&
		same(n.values[keyIndexTopicsKey], other.values[keyIndexTopicsKey])
}

// DynamicTopicDefaults returns the topic configs whose defaults come from dynamic broker configs, with their values.
func (n *Node) DynamicTopicDefaults() map[string]string {
	configs := map[string]string{}
	for name, synonym := range topicSynonyms {
		if slices.ContainsFunc(brokerSynonyms(synonym), n.isSetDynamically) {
			configs[name] = n.topicDefaults[name].canonical()
		}
	}
	return configs
}

func (n *Node) isSetDynamically(name string) bool {
	_, cluster := n.dynamicDefault[name]
	_, own := n.dynamicBroker[name]
	return cluster || own
}

// TopicDefaults returns Kafka's default settings of a log with the topic configs in overrides applied. It serves
// programs that have no broker settings. Like [Node.Topic], it ignores unknown keys, which [CheckTopicConfigs] rejects.
func TopicDefaults(overrides map[string]string) (commitlog.Config, error) {
	values, err := parseAll(topicDefinitions(), overrides)
	if err != nil {
		return commitlog.Config{}, err
	}
	return logConfig(values), nil
}

// topicValues returns the values of all topic keys with overrides applied. Overrides must be valid in the given
// release, and unknown ones are ignored. The broker's defaults are validated too. The error is for the first invalid
// value in definition order.
func (n *Node) topicValues(release metadata.Release, overrides map[string]string) (map[string]value, error) {
	values := maps.Clone(n.forTopic(overrides).topicDefaults)
	for _, def := range topicDefinitions().ordered {
		var err error
		if _, set := overrides[def.Name]; set {
			values[def.Name], err = def.valueAt(release, overrides)
		} else if v := values[def.Name]; def.check != nil && def.check(def.Name, v) != nil {
			_, err = def.valueAt(anyRelease, map[string]string{def.Name: v.canonical()})
		}
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// checkTopicDefaults rejects broker configs that are valid by themselves, but not as topic defaults. An example is a
// negative log.flush.interval.ms, which Kafka stores and then fails to apply.
func (n *Node) checkTopicDefaults() error {
	if !slices.Contains(n.broker.ProcessRoles, "broker") {
		return nil
	}
	values, err := n.topicValues(anyRelease, nil)
	if err != nil || !n.bool(TiersKey) {
		return err
	}
	return checkLocalLimits(values)
}

// Topic returns the log config of a topic with the given overrides. It ignores unknown keys and accepts values that
// were valid in any release. The error is an [*Error] for the first invalid value. Callers that open a log must also
// check [NeverTiered].
func (n *Node) Topic(overrides map[string]string) (commitlog.Config, error) {
	if len(overrides) == 0 {
		return n.plainTopic()
	}
	return n.resolveTopic(overrides)
}

func (n *Node) resolveTopic(overrides map[string]string) (commitlog.Config, error) {
	overrides = maps.Clone(overrides)
	for name := range removedKeys[TopicResource] {
		delete(overrides, name)
	}
	values, err := n.topicValues(anyRelease, overrides)
	if err != nil {
		return commitlog.Config{}, err
	}
	c := logConfig(values)
	// Compaction disables tiering, which would move the log start offset past all remote records. A tiered topic therefore
	// never inherits compaction from the broker default.
	if _, own := overrides["cleanup.policy"]; !own && values["remote.storage.enable"].b {
		c.CleanupPolicy &^= commitlog.CleanupCompact
	}
	// TiersKey is ignored here, because the records are in object storage even if this node cannot reach it.
	c.RemoteStorageEnable = values["remote.storage.enable"].b && !c.CleanupPolicy.Compact()
	c.RemoteLogCopyDisable = values["remote.log.copy.disable"].b
	c.RemoteLogDeleteOnDisable = values["remote.log.delete.on.disable"].b
	return c, nil
}

func logConfig(values map[string]value) commitlog.Config {
	long := func(name string) int64 { return values[name].i }
	int32of := func(name string) int32 { return int32(values[name].i) }
	c := commitlog.Config{
		CleanupPolicy:               cleanupPolicy(values["cleanup.policy"].list),
		CompressionGzipLevel:        int(long("compression.gzip.level")),
		CompressionLz4Level:         int(long("compression.lz4.level")),
		CompressionType:             compressionType(values["compression.type"].s),
		CompressionZstdLevel:        int(long("compression.zstd.level")),
		DeleteRetentionMs:           long("delete.retention.ms"),
		FileDeleteDelayMs:           long("file.delete.delay.ms"),
		FlushMessages:               long("flush.messages"),
		FlushMs:                     long("flush.ms"),
		IndexIntervalBytes:          int32of("index.interval.bytes"),
		LocalRetentionBytes:         long("local.retention.bytes"),
		LocalRetentionMs:            long("local.retention.ms"),
		MaxCompactionLagMs:          long("max.compaction.lag.ms"),
		MaxDecompressedMessageBytes: int32of("max.decompressed.message.bytes"),
		MaxMessageBytes:             int32of("max.message.bytes"),
		MessageTimestampAfterMaxMs:  long("message.timestamp.after.max.ms"),
		MessageTimestampBeforeMaxMs: long("message.timestamp.before.max.ms"),
		MessageTimestampType:        timestampType(values["message.timestamp.type"].s),
		MinCleanableDirtyRatio:      values["min.cleanable.dirty.ratio"].f,
		MinCompactionLagMs:          long("min.compaction.lag.ms"),
		MinInsyncReplicas:           int32of("min.insync.replicas"),
		Preallocate:                 values["preallocate"].b,
		RetentionBytes:              long("retention.bytes"),
		RetentionMs:                 long("retention.ms"),
		SegmentBytes:                int32of("segment.bytes"),
		SegmentIndexBytes:           int32of("segment.index.bytes"),
		SegmentJitterMs:             long("segment.jitter.ms"),
		SegmentMs:                   long("segment.ms"),
		UncleanLeaderElectionEnable: values["unclean.leader.election.enable"].b,
	}
	if v := values["internal.segment.bytes"]; !v.null {
		c.SegmentBytes = int32(v.i)
	}
	return c
}

func cleanupPolicy(names []string) commitlog.CleanupPolicy {
	var p commitlog.CleanupPolicy
	if slices.Contains(names, "delete") {
		p |= commitlog.CleanupDelete
	}
	if slices.Contains(names, "compact") {
		p |= commitlog.CleanupCompact
	}
	return p
}

// compressionTypes checks compression.type.
var compressionTypes = oneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")

func compressionType(name string) commitlog.CompressionType {
	switch name {
	case "uncompressed":
		return commitlog.CompressionUncompressed
	case "gzip":
		return commitlog.CompressionGzip
	case "snappy":
		return commitlog.CompressionSnappy
	case "lz4":
		return commitlog.CompressionLZ4
	case "zstd":
		return commitlog.CompressionZstd
	default:
		return commitlog.CompressionProducer
	}
}

func timestampType(name string) record.TimestampType {
	if name == "LogAppendTime" {
		return record.LogAppendTime
	}
	return record.CreateTime
}
