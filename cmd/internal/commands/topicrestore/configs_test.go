package topicrestore_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/backup"
	"tidemark/test/harness/must"
)

func TestPlannedConfigs(t *testing.T) {
	f := newFixture(t)
	const hour, minute = time.Hour, time.Minute
	const unchanged, retentionOff = "not before the copy", "gets retention.ms=-1"
	for name, c := range map[string]struct {
		config, flags string
		age           time.Duration // of the only record, which has no key
		texts         []string
	}{
		"defaults": {"", "", hour, []string{"and 1 replica\n", unchanged, "not retention"}},

		"expires in over a day":      {"retention.ms=172800000", "", 23 * hour, []string{"not expire", "not =-1"}},
		"expires within a day":       {"retention.ms=172800000", "", 46 * hour, []string{"expire at", "not =-1"}},
		"expires within an hour":     {"retention.ms=172800000", "", 47*hour + 10*minute, []string{retentionOff}},
		"before half of a retention": {"retention.ms=3600000", "", 20 * minute, []string{"not " + retentionOff}},
		"after half of a retention":  {"retention.ms=3600000", "", 40 * minute, []string{retentionOff}},
		"unlimited retention":        {"retention.ms=-1", "", 1000 * hour, []string{"not " + retentionOff, "not expire"}},
		"size limit that suffices":   {"retention.bytes=10000", "", hour, []string{"(retention.bytes=10000)"}},

		"old record within the limit": {"message.timestamp.before.max.ms=172800000", "", 23 * hour, []string{unchanged}},
		"old record near the limit": {"message.timestamp.before.max.ms=172800000", "", 25 * hour,
			[]string{"set message.timestamp.before.max.ms=172800000 for topic orders after"}},
		"future record within the limit": {"", "", -50 * minute, []string{unchanged}},
		"future record above the default limit": {"", "", -2 * hour,
			[]string{"set message.timestamp.after.max.ms to its default for topic orders after"}},
		"compaction of a record without a key": {"cleanup.policy=compact", "", 1000 * hour, []string{"not " + retentionOff,
			"set cleanup.policy=delete, retention.bytes=-1, retention.ms=-1 for topic orders before",
			"set cleanup.policy=compact, retention.bytes to its default, retention.ms to its default for"}},

		"too few replicas":       {"min.insync.replicas=2", "", hour, []string{"(min.insync.replicas=1)", "is reduced to 1"}},
		"the user's minimum ISR": {"", "--set min.insync.replicas=2", hour, []string{"(min.insync.replicas=2)"}},
		"the user's value wins":  {"segment.ms=7000000", "--set segment.ms=8000000", hour, []string{"(segment.ms=8000000)"}},
	} {
		topic := savedOrders(c.age)
		if key, value, ok := strings.Cut(c.config, "="); ok {
			topic.configs = map[string]string{key: value}
		}
		f.newBackup()
		f.addPoint(backup.Point{}, topic)
		f.expectOutput(name, 1, "--topic orders "+c.flags, c.texts...)
	}
}

func TestTopicKeepsTheDynamicRetentionDefaultOfItsSource(t *testing.T) {
	f := newFixture(t)
	var point backup.Point
	for name, value := range map[string]string{"log.retention.ms": "864000000", "log.segment.bytes": "2000000"} {
		config := &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: name, Value: &value}
		point.Records = append(point.Records, must.Value(metadata.Record{Body: config}.AppendTo(nil)))
	}
	f.addPoint(point, savedOrders(0))
	f.Restore(1, "--topic orders", "(retention.ms=864000000)")
	f.Restore(1, "--topic orders --set retention.ms=900000000", "(retention.ms=900000000)")
}

// Without its own retention, a topic could lose records, so that config is not omitted like others.
func TestRejectedRetentionStopsTheRestore(t *testing.T) {
	f := newFixture(t)
	topic := savedOrders(0)
	topic.configs = map[string]string{"retention.ms": "-5", "segment.ms": "-5"}
	f.addPoint(backup.Point{}, topic)
	f.Restore(2, restore, "--set overrides a config")
	if f.Exists("orders") {
		t.Fatal("the topic was created")
	}
	f.Restore(1, restore+"--set retention.ms=-1", "the config segment.ms=-5 is omitted")
	f.ExpectConfigs("orders", "retention.ms=-1")
}

func TestTargetWithMorePartitionsIsReported(t *testing.T) {
	f := newFixture(t)
	f.Create("orders", 2)
	f.addPoint(backup.Point{}, savedOrders(0))
	f.Restore(1, restore, "left: topic orders exists with 2 partitions instead of 1", "done: copy 1 record")
}

func TestExistingTopicKeepsItsConfigs(t *testing.T) {
	f := newFixture(t)
	topic := savedOrders(100 * time.Hour)
	topic.configs = map[string]string{"segment.ms": "7000000"}
	f.addPoint(backup.Point{}, topic)
	for i, c := range []struct{ config, harm, fix string }{
		{"retention.ms=3600000", "would delete records", "retention.ms=-1"},
		{"message.timestamp.type=LogAppendTime", "would replace the timestamps", "message.timestamp.type=CreateTime"},
		{"message.timestamp.before.max.ms=1000", "would reject timestamps", "message.timestamp.before.max.ms=999999999999"},
	} {
		name := fmt.Sprint("existing", i)
		f.Create(name, 1, c.config)
		f.Restore(2, restore+"--as "+name, c.harm, "--add-config segment.ms=7000000,")
		f.ExpectConfigs(name, c.config)
		f.ExpectRecords(f.Read(name), nil)
		f.Restore(1, restore+"--as "+name+" --set "+c.fix, "done: copy 1 record", "lacks segment.ms=7000000")
		f.ExpectConfigs(name, c.fix, "segment.ms=604800000")
	}
}

// A run that is killed right after it has created the topic leaves no state.
func TestTopicAsTheRestoreCreatesItGetsTemporaryConfigs(t *testing.T) {
	f := newFixture(t)
	topic := savedOrders(0)
	topic.configs = map[string]string{"message.timestamp.type": "LogAppendTime"}
	f.addPoint(backup.Point{}, topic)
	f.Create("orders", 1, "message.timestamp.type=LogAppendTime")
	f.Restore(0, restore, "before the copy", "after the copy")
}
