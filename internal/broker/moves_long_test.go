//go:build long

package broker_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// keepMoving sends partition a-0 back and forth, and scrapes the metrics in between.
func keepMoving(ctx context.Context, b *broker.Broker, dirs []string) {
	tp := kafka.TopicPartition{Topic: "a"}
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		target := dirs[0]
		if at, _ := b.Dirs().DirectoryOf(tp); at.Path == target {
			target = dirs[1]
		}
		_ = b.Dirs().Move(tp, target) // the topic may be deleted
		b.Metrics().Scrape(io.Discard, time.Minute)
	}
}

// The test keeps every core busy, so it does not run beside the others.
func TestMovesRaceWithRetentionAndDeletion(t *testing.T) {
	base := t.TempDir()
	dirs := []string{base + "/1", base + "/2"}
	b := brokertest.Start(t, strings.Join(dirs, ","), map[string]string{"log.initial.task.delay.ms": "0",
		"log.retention.check.interval.ms": "2", "log.segment.delete.delay.ms": "3", "log.cleaner.backoff.ms": "2",
		"log.cleaner.min.cleanable.ratio": "0", "auto.create.topics.enable": "false"})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	var moving sync.WaitGroup
	defer moving.Wait()
	defer cancel()
	moving.Go(func() { keepMoving(ctx, b, dirs) })
	for _, policy := range []string{"delete", "compact,delete", "delete"} {
		admin := kadm.NewClient(brokertest.Client(t, b))
		must.Value(admin.CreateTopic(ctx, 1, 1, map[string]*string{"cleanup.policy": &policy,
			"internal.segment.bytes": new("1024"), "retention.bytes": new("2000")}, "a"))
		writeAndReadBack(ctx, t, b)
		must.Value(admin.DeleteTopic(ctx, "a"))
	}
	eventually.True(t, "the folders are removed", func() bool { return must.Value(filepath.Glob(base+"/*/a-0*")) == nil })
	if _, ready := brokertest.Get(t, b, "/ready"); ready != "ready\n" {
		t.Error(ready)
	}
}

// writeAndReadBack expects each record at its offset, and deletes the earlier ones now and then.
func writeAndReadBack(ctx context.Context, t *testing.T, b *broker.Broker) {
	c := brokertest.Client(t, b, kgo.ConsumeTopics("a"), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0))
	defer c.Close()
	for i := range int64(60) {
		sent := &kgo.Record{Topic: "a", Key: []byte{byte(i % 20)}, Value: fmt.Appendf(nil, "%200d", i)}
		must.Value(0, c.ProduceSync(ctx, sent).FirstErr())
		fetches := c.PollFetches(ctx)
		if got := fetches.Records(); len(got) != 1 || got[0].Offset != i || string(got[0].Value) != string(sent.Value) {
			t.Fatalf("offset %d: got %v, %v", i, got, fetches.Err())
		}
		if i%25 == 24 {
			must.Value(0, must.Value(kadm.NewClient(c).DeleteRecords(ctx, kadm.Offsets{"a": {0: {Topic: "a", At: i}}})).Error())
		}
		time.Sleep(2 * time.Millisecond) // leaves room for several moves
	}
}
