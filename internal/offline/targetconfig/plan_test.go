package targetconfig_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"tidemark/internal/human/shell"
	"tidemark/internal/offline/targetconfig"
)

const day = 24 * time.Hour

var now = time.UnixMilli(1_800_000_000_000)

// configs returns Kafka's defaults with overrides of the form key=value.
func configs(overrides string) targetconfig.Configs {
	c := targetconfig.Configs{"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1",
		"local.retention.ms": "-2", "message.timestamp.type": "CreateTime", "message.timestamp.after.max.ms": "3600000"}
	for pair := range strings.FieldsSeq(overrides) {
		key, value, _ := strings.Cut(pair, "=")
		c[key] = value
	}
	return c
}

func TestPlan(t *testing.T) {
	t.Parallel()
	const unknown, archive, off = "unknown", "retention.ms=-1", "retention.ms=-1"
	type ages = []time.Duration
	month := ages{30 * day, 0}
	for name, c := range map[string]struct {
		source, target string
		stopped        time.Duration // how long ago the source has stopped
		ages           ages
		keep, accept   string
	}{
		"archive":                  {source: archive, ages: month, keep: off},
		"archive, fresh records":   {source: archive, ages: ages{6 * day}},
		"archive, about to expire": {source: archive, ages: ages{7*day - time.Minute}, keep: off},
		"equal retention":          {ages: month},
		"longer retention":         {target: "retention.ms=700000000", ages: month},
		"huge retention":           {source: archive, target: "retention.ms=9223372036854775807", ages: month},
		"unknown source":           {source: unknown, ages: month, keep: off},
		"compacted source":         {source: "cleanup.policy=compact", ages: month, keep: off},
		"both compacted":           {source: "cleanup.policy=compact", target: "cleanup.policy=compact", ages: month},
		"compacted target": {source: archive, target: "cleanup.policy=compact", ages: month,
			keep: "cleanup.policy=delete," + off},
		"compacted target, unknown source": {source: unknown, target: "cleanup.policy=compact", ages: month},
		"old record after a new one":       {source: archive, ages: ages{0, 30 * day}},
		"the same with compaction": {source: "cleanup.policy=compact", target: "cleanup.policy=compact,delete",
			ages: ages{0, 30 * day}, keep: off},

		"lag above the maximum": {source: "cleanup.policy=compact min.compaction.lag.ms=99000000",
			target: "cleanup.policy=compact min.compaction.lag.ms=0 max.compaction.lag.ms=90000000", ages: ages{0},
			keep: "min.compaction.lag.ms=99000000,max.compaction.lag.ms=9223372036854775807"},
		"past the maximum lag": {source: "cleanup.policy=compact", ages: month,
			target: "cleanup.policy=compact max.compaction.lag.ms=90000000", keep: "max.compaction.lag.ms=9223372036854775807"},
		"within the maximum lag": {source: "cleanup.policy=compact", ages: ages{0},
			target: "cleanup.policy=compact max.compaction.lag.ms=90000000"},

		"size":       {target: "retention.bytes=999", keep: "retention.bytes=-1"},
		"size fits":  {target: "retention.bytes=1000"},
		"equal size": {source: "retention.bytes=999", target: "retention.bytes=999", stopped: day},

		"source has just stopped": {stopped: time.Minute, ages: month},
		"source stopped long ago": {stopped: day, ages: month, keep: off},
		"all records expired":     {stopped: time.Minute, ages: ages{30 * day}, keep: off},

		"tiered": {source: archive, target: "remote.storage.enable=true", ages: month,
			keep: off + ",local.retention.ms=604800000"},
		"local retention": {source: archive, ages: month,
			target: archive + " remote.storage.enable=true local.retention.ms=1"},
		"tiered without uploads": {source: archive, ages: month, keep: off + ",local.retention.ms=-2",
			target: "remote.storage.enable=true remote.log.copy.disable=true local.retention.ms=604800000"},

		"append time": {target: "message.timestamp.type=LogAppendTime", accept: "message.timestamp.type=CreateTime"},
		"too old": {target: "message.timestamp.before.max.ms=1000", ages: ages{0, day},
			accept: "message.timestamp.before.max.ms=9223372036854775807"},
		"too new": {ages: ages{0, -day}, accept: "message.timestamp.after.max.ms=9223372036854775807"},
	} {
		topic := targetconfig.Topic{Configs: configs(c.target), Now: now}
		if c.source != unknown {
			topic.Source.Configs = configs(c.source)
		}
		if c.stopped > 0 {
			topic.Source.StoppedAt = now.Add(-c.stopped)
		}
		partition := targetconfig.Records{PartitionBytes: 1000, Compactable: true}
		for _, age := range c.ages {
			partition.AddTimestamp(now.Add(-age).UnixMilli())
		}
		var records targetconfig.Records
		records.Merge(partition)
		records.Merge(targetconfig.Records{})
		keep, accept := topic.ToKeep(records), topic.ToAccept(records)
		if keep.String() != c.keep || accept.String() != c.accept {
			t.Errorf("%s: got %q and %q, want %q and %q", name, keep, accept, c.keep, c.accept)
		}
		before := maps.Clone(topic.Configs)
		all := append(keep, accept...)
		all.ApplyTo(topic.Configs)
		if again := append(topic.ToKeep(records), topic.ToAccept(records)...); len(again) > 0 {
			t.Errorf("%s: after the changes, the topic still needs %v", name, again)
		}
		all.Undo().ApplyTo(topic.Configs)
		if !maps.Equal(before, topic.Configs) {
			t.Errorf("%s: undoing the changes gives %v", name, topic.Configs)
		}
	}
}

func TestFixKeepsTheRecordsOfACompactedTarget(t *testing.T) {
	t.Parallel()
	topic := targetconfig.Topic{Configs: configs("cleanup.policy=compact"), Now: now, HasRecords: true,
		Source: targetconfig.Source{Configs: configs("")}}
	got := topic.ToKeep(targetconfig.Records{Compactable: true})
	if got.String() != "cleanup.policy=delete,retention.ms=-1" {
		t.Errorf("got %v", got)
	}
}

// An ordinary source starts anywhere within a segment's span before the limit, and its copy is decided without reading
// past the overdue records. A source that starts more than an hour earlier has a reason to keep them that its copy
// lacks.
func TestOrdinaryOverdueRecords(t *testing.T) {
	t.Parallel()
	for segments, span := range map[string]time.Duration{"segment.ms=604800000": 7 * day, "segment.ms=86400000": day,
		"segment.bytes=1000": 90 * time.Minute} {
		c := configs(segments)
		topic := targetconfig.Topic{Configs: c, Source: targetconfig.Source{Configs: c}, Now: now}
		for oldest := 7 * day; oldest < 15*day; oldest += 50 * time.Minute {
			var records targetconfig.Records
			records.AddTimestamp(now.Add(-oldest).UnixMilli())
			o, age := topic.Overdue(records), oldest
			for ; !o.Done(); age -= 10 * time.Minute {
				o.AddStored(now.Add(-age).UnixMilli(), 100)
				o.AddCopied(now.Add(-age).UnixMilli(), 100)
			}
			if outlasts := oldest > 7*day+span+time.Hour; o.ExpiresEarly() != outlasts || age < 7*day-time.Hour {
				t.Fatalf("%s, %v old: refused: %t, read up to an age of %v", segments, oldest, o.ExpiresEarly(), age)
			}
		}
	}
}

func TestCommandIsQuoted(t *testing.T) {
	t.Parallel()
	changes := targetconfig.Changes{{Key: "cleanup.policy", New: "compact,delete"}, {Key: "retention.ms", New: "-1"}}
	const want = "tidemark kafka-configs --alter --topic='-a' " +
		"--add-config 'cleanup.policy=[compact,delete],retention.ms=-1'"
	if got := changes.Command(shell.Tidemark("kafka-configs"), "-a"); got != want {
		t.Errorf("got %s", got)
	}
}
