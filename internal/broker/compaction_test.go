package broker_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
)

// Changing topic and broker configs starts compaction in a running broker.
func TestCompactionByConfigs(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		b := brokertest.Start(t, dir, map[string]string{"log.cleaner.backoff.ms": "3600000", "log.cleaner.threads": "1"})
		cl := brokertest.Client(t, b)
		admin := kadm.NewClient(cl)
		value := func(s string) *string { return &s }
		if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": value("compact"),
			"internal.segment.bytes": value("500"), "min.cleanable.dirty.ratio": value("0")}, "live"); err != nil {
			t.Fatal(err)
		}
		for i := range 40 {
			r := &kgo.Record{Topic: "live", Key: []byte("key"), Value: fmt.Appendf(nil, "%050d", i)}
			if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		// The cleaner sleeps for an hour unless its configs change.
		alter, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.cleaner.backoff.ms",
			Value: value("20")}}, 1)
		if err != nil || alter[0].Err != nil {
			t.Fatal(err, alter)
		}
		name := kafka.TopicPartition{Topic: "live"}
		eventually.True(t, "the topic is compacted", func() bool {
			all, err := checkpoint.ReadOffsets(vfs.OS(), filepath.Join(dir, checkpoint.CleanerOffsetFile))
			return err == nil && all[name] > 30
		})
		eventually.True(t, "the round is counted", func() bool { return b.Dirs().Cleaner().Metrics().Rounds.Load() > 0 })
		all := brokertest.MetricsPage(t, b).Samples
		for _, name := range []string{"tidemark_cleaner_uncleanable_partitions", "tidemark_cleaner_max_dirty_ratio",
			"tidemark_segments_compacted_total"} {
			if _, ok := all[name]; !ok {
				t.Errorf("%s is not among the metrics", name)
			}
		}
		if n := all["tidemark_cleaner_uncleanable_partitions"]; n != 0 {
			t.Errorf("%v partitions are uncleanable", n)
		}
		if all["tidemark_cleaner_rounds_total"] == 0 {
			t.Error("no round was counted")
		}
	})
}
