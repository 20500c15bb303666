//go:build linux && oracle

package overload

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/proc"
)

// ack says where a broker has stored a record. A unique timestamp identifies the record, because it is in the batch
// header, so that all large batches can share their compressed records.
type ack struct {
	Partition         int32
	Offset, Timestamp int64
}

// ackLog holds the acknowledgments of one run.
type ackLog struct {
	lastTimestamp atomic.Int64
	mu            sync.Mutex
	byTopic       map[string][]ack
}

func newAckLog() *ackLog {
	l := &ackLog{byTopic: map[string][]ack{}}
	l.lastTimestamp.Store(time.Now().Add(-time.Hour).UnixMilli())
	return l
}

// reserveTimestamps returns the first of n unused timestamps.
func (l *ackLog) reserveTimestamps(n int) int64 { return l.lastTimestamp.Add(int64(n)) - int64(n) + 1 }

func (l *ackLog) add(topic string, acks ...ack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.byTopic[topic] = append(l.byTopic[topic], acks...)
}

// write produces n records at once, and returns how many are acknowledged before ctx ends.
func (l *ackLog) write(ctx context.Context, client *kgo.Client, topic string, partition int, value []byte, n int,
) (acknowledged int) {
	results := make(chan error, n)
	for range n {
		record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: value,
			Timestamp: time.UnixMilli(l.reserveTimestamps(1))}
		client.Produce(ctx, record, func(r *kgo.Record, err error) {
			if err == nil {
				l.add(topic, ack{r.Partition, r.Offset, r.Timestamp.UnixMilli()})
			}
			results <- err
		})
	}
	for range n {
		select {
		case err := <-results:
			if err == nil {
				acknowledged++
			}
		case <-ctx.Done():
			return acknowledged
		}
	}
	return acknowledged
}

// writeSmall writes a small record until that succeeds.
func (l *ackLog) writeSmall(ctx context.Context, client *kgo.Client, topic string, partition int) error {
	ctx, cancel := context.WithTimeout(ctx, proc.Timeout)
	defer cancel()
	for l.write(ctx, client, topic, partition, smallValue, 1) == 0 {
		if !sleep(ctx, retryInterval) {
			return errors.New("a producer could not write a record")
		}
	}
	return nil
}

// verify reads a topic, and fails unless each acknowledged record is at its offset.
func (l *ackLog) verify(t *testing.T, c *limitedCluster, topic string) {
	missing := map[ack]bool{}
	l.mu.Lock()
	for _, a := range l.byTopic[topic] {
		missing[a] = true
	}
	l.mu.Unlock()
	total := len(missing)
	consumer := c.Client(t, kgo.ConsumeTopics(topic))
	defer consumer.Close()
	for len(missing) > 0 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		fetches := consumer.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err0(), context.DeadlineExceeded) {
			t.Fatalf("%s lacks %d of %d acknowledged records: %.500s", topic, len(missing), total, fmt.Sprint(missing))
		}
		for r := range fetches.RecordsAll() {
			delete(missing, ack{r.Partition, r.Offset, r.Timestamp.UnixMilli()})
		}
	}
	t.Logf("%s has all %d acknowledged records", topic, total)
}
