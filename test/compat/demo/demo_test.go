// Package demo compares variants of the published demo of the time index with Kafka: other codecs, timestamps and
// segment sizes. It replays a recording, and runs Kafka with the tag oracle. test/smoke has the published demo itself.
package demo

import (
	"slices"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/demo"
	"tidemark/test/harness/recording"
)

func TestVariants(t *testing.T) {
	d := demo.Start(t, recording.Open(t))
	d.Load(t, scenarios())
	t.Run("topics and configs", func(t *testing.T) { topicsAndConfigs(t, d) })
	d.Stop(t, scenarios())
	d.Restart(t, scenarios())
}

func scenarios() []demo.Scenario {
	keep := "retention.ms=-1"
	list := []demo.Scenario{
		{Topic: "append-time", Batches: demo.Single(300), LogAppendTime: true,
			Configs: []string{"index.interval.bytes=200", keep, "message.timestamp.type=LogAppendTime"}},
		{Topic: "disordered", Configs: []string{"index.interval.bytes=200", keep}, Batches: disordered(300)},
		{Topic: "equal", Configs: []string{"index.interval.bytes=200", keep}, Batches: equal(300)},
		{Topic: "many-segments", Configs: []string{"index.interval.bytes=200", "internal.segment.bytes=1000", keep},
			Batches: demo.Single(300)},
		{Topic: "many-segments-disordered", Batches: disordered(300),
			Configs: []string{"index.interval.bytes=200", "internal.segment.bytes=1500", keep}},
	}
	for _, codec := range []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd} {
		list = append(list, demo.Scenario{Topic: "codec-" + codec.String(),
			Configs: []string{"index.interval.bytes=200", keep},
			Batches: largestInTheMiddle(60), Codec: codec})
	}
	return list
}

// disordered goes back ten seconds with every third record.
func disordered(n int) []demo.Batch {
	out := demo.Single(n)
	for i := range out {
		if i%3 == 2 {
			out[i][0] -= 10_000
		}
	}
	return out
}

// equal gives each timestamp to seven records in a row.
func equal(n int) []demo.Batch {
	out := demo.Single(n)
	for i := range out {
		out[i][0] = demo.BaseTime + int64(i/7)*1000
	}
	return out
}

// largestInTheMiddle makes batches of five records whose largest timestamp is the third's.
func largestInTheMiddle(n int) []demo.Batch {
	var out []demo.Batch
	for i := range n {
		b := demo.BaseTime + int64(i)*5000
		out = append(out, demo.Batch{b, b + 1000, b + 4500, b + 500, b + 2500})
	}
	return out
}

// topicsAndConfigs drives the tools that change something: each combination works on a topic of its own.
func topicsAndConfigs(t *testing.T, d *demo.Demo) {
	topics := func(args ...string) []string { return append([]string{"kafka-topics"}, demo.Bootstrap(args...)...) }
	configs := func(args ...string) []string {
		args = append(args, "--entity-type", "topics", "--entity-name", "NEW_TOPIC")
		return append([]string{"kafka-configs"}, demo.Bootstrap(args...)...)
	}
	steps := [][]string{
		topics("--create", "--topic", "NEW_TOPIC", "--partitions", "3", "--config", "retention.ms=-1"),
		topics("--create", "--topic", "NEW_TOPIC"),
		topics("--create", "--topic", "NEW_TOPIC", "--if-not-exists"),
		topics("--create", "--topic", "NEW_TOPIC.x", "--config", "nope=1"),
		topics("--create", "--topic", "NEW_TOPIC/x"),
		topics("--create", "--topic", "NEW_TOPIC.x", "--replication-factor", "3"),
		topics("--describe", "--topic", "NEW_TOPIC"),
		topics("--alter", "--topic", "NEW_TOPIC", "--partitions", "5"),
		topics("--alter", "--topic", "NEW_TOPIC", "--partitions", "2"),
		configs("--alter", "--add-config", "retention.ms=100000,cleanup.policy=[compact,delete]"),
		configs("--describe"),
		configs("--alter", "--add-config", "retention.ms=x"),
		configs("--alter", "--delete-config", "retention.ms"),
		configs("--alter", "--delete-config", "nope"),
		configs("--describe", "--all"),
		topics("--describe", "--topics-with-overrides", "--topic", "NEW_TOPIC"),
		{"kafka-get-offsets", "--bootstrap-server", "ADDR", "--topic", "NEW_TOPIC"},
		topics("--delete", "--topic", "NEW_TOPIC"),
		topics("--delete", "--topic", "NEW_TOPIC"),
		topics("--delete", "--topic", "NEW_TOPIC", "--if-exists"),
		{"kafka-get-offsets", "--bootstrap-server", "ADDR", "--topic", "NEW_TOPIC"},
	}
	for _, step := range steps {
		if step[0] == "kafka-get-offsets" || slices.Contains(step, "--describe") {
			d.SameAfterChange(t, step[0], step[1:]...)
		} else {
			d.Same(t, step[0], step[1:]...)
		}
	}
}
