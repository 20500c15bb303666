package broker_test

import (
	"bytes"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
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
