package broker_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// Records above the high watermark that the broker knew last are served, and a line of the log says so.
func TestReadOnlyNotesTheHighWatermark(t *testing.T) {
	t.Parallel()
	dir := brokertest.WrittenDirs(t, 20, false, "d")[0]
	brokertest.WriteFile(t, filepath.Join(dir, "replication-offset-checkpoint"), "0\n2\na 0 7\na 1 20\n")
	var logged bytes.Buffer
	b, err := brokertest.TryStart(t, broker.Options{ReadOnly: []string{dir},
		Logger:     slog.New(slog.NewTextHandler(&logged, nil)),
		Properties: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err != nil {
		t.Fatal(err)
	}
	p, err := b.Replicas().Partition("a", 0)
	brokertest.Stop(t, b)
	if err != nil || p.HighWatermark() != 20 {
		t.Errorf("high watermark %d, %v", p.HighWatermark(), err)
	}
	want := "partition=a-0 high_watermark_checkpoint=7 served_to=20"
	if text := logged.String(); !strings.Contains(text, want) || strings.Contains(text, "partition=a-1 high_watermark") {
		t.Errorf("logged:\n%s", text)
	}
}

// The web UI and "why" evaluate lookups by the broker that the directory belongs to.
func TestReadOnlyKeepsWhoServed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		dir, topic string
		want       bool
	}{{brokertest.WrittenDirs(t, 1, false, "d")[0], "a", true}, {brokertest.KafkaDir(t, false), "t-a", false}} {
		image := brokertest.StartReadOnly(t, c.dir).Quorum().Image()
		if image.Topic(c.topic) == nil || image.OnlyTidemarkServes(kafka.TopicPartition{Topic: c.topic}) != c.want {
			t.Errorf("%s: want %v", c.topic, c.want)
		}
	}
}

// failingOffsets returns the offsets of orders-0 whose fetch gets CORRUPT_MESSAGE from a read-only broker.
func failingOffsets(t *testing.T, path string) (failing []int64) {
	t.Helper()
	c := brokertest.Client(t, brokertest.StartReadOnly(t, path))
	id := must.Value(kadm.NewClient(c).ListTopics(t.Context()))["orders"].ID
	for offset := range int64(5) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = offset
		p.PartitionMaxBytes = 1
		request := kmsg.NewPtrFetchRequest()
		request.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: id,
			Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		response := must.Value(request.RequestWith(t.Context(), c.SeedBrokers()[0]))
		if response.Topics[0].Partitions[0].ErrorCode == kerr.CorruptMessage.Code {
			failing = append(failing, offset)
		}
	}
	return failing
}

func TestReadOnlyFailsAtMissingSegments(t *testing.T) {
	t.Parallel()
	for _, removed := range [][]int64{nil, {0}, {2}, {4}, {0, 1, 3}, {0, 1, 2, 3, 4}} {
		for _, crashed := range []bool{false, true} {
			dir := brokertest.DirWithoutSegments(t, removed...)
			if crashed {
				must.Succeed(t, os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")))
			}
			if got := failingOffsets(t, dir); !slices.Equal(got, removed) {
				t.Errorf("without the segments %v, crashed %t: fetches fail at %v", removed, crashed, got)
			}
		}
	}
}

// Without its configs, a log may be tiered or compacted. The checkpoints describe only the current partition.
func TestReadOnlyServesGapsThatProveNoLoss(t *testing.T) {
	t.Parallel()
	dir := brokertest.DirWithoutSegments(t, 0, 4)
	deleted := filepath.Join(dir, "orders-0."+strings.Repeat("a", 32)+"-delete")
	alone := filepath.Join(t.TempDir(), "orders-0")
	must.Succeed(t, os.CopyFS(alone, os.DirFS(filepath.Join(dir, "orders-0"))))
	must.Succeed(t, os.Remove(filepath.Join(alone, "00000000000000000002.log")))
	if got := failingOffsets(t, alone); got != nil {
		t.Errorf("a partition directory alone: fetches fail at %v", got)
	}
	brokertest.Rename(t, filepath.Join(dir, "orders-0"), deleted)
	if got := failingOffsets(t, deleted); slices.Contains(got, 4) {
		t.Errorf("a -delete directory: fetches fail at %v", got)
	}
}
