package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// compactedWorkload writes records whose keys and values follow from their offsets, to a topic with one partition.
type compactedWorkload struct {
	*Workload
	end int64 // the offset after the last acknowledged record
}

// compactedRecord returns the record for an offset. Most keys are overwritten or deleted soon, and the others never.
func compactedRecord(offset int64) (key string, value []byte) {
	key = fmt.Sprint("reused-", offset%7)
	if offset%4 == 0 {
		key = fmt.Sprint("unique-", offset)
	}
	if offset%5 == 0 {
		return key, nil
	}
	return key, fmt.Append(nil, offset)
}

func (c *Cluster) startCompactedWorkload(t testing.TB, topic string, replicas []int32) *compactedWorkload {
	c.CreateTopic(t, topic, map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0",
		"min.insync.replicas": "2", "segment.ms": "1"}, replicas)
	w, client := &compactedWorkload{Workload: c.NewWorkload(t, topic)}, c.Client(t)
	context.AfterFunc(w.ctx, client.Close)
	w.repeat("producer", 200*time.Millisecond, func() error {
		var records []*kgo.Record
		for i := range int64(5) {
			key, value := compactedRecord(w.end + i)
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(key), Value: value})
		}
		err := client.ProduceSync(w.ctx, records...).FirstErr()
		if err == nil && records[0].Offset == w.end {
			w.end += int64(len(records))
		} else if w.ctx.Err() == nil {
			w.reportViolation("record %d of %s got offset %d (%v)", w.end, topic, records[0].Offset, err)
		}
		return err
	}, func() {})
	return w
}

// verify stops the producer, and waits until each replica is compacted and has the last record of each key.
func (w *compactedWorkload) verify(t testing.TB) {
	t.Helper()
	partitions := w.Cluster.WaitInSync(t, w.Topic)
	w.AwaitProgress(t)
	w.stop()
	for _, id := range partitions[0].Replicas {
		Retry(t, fmt.Sprintf("%s on broker %d", w.Topic, id), func(context.Context) error {
			l, err := w.Cluster.Broker(id).StoredLog(w.Topic, 0)
			return cmp.Or(err, checkCompacted(l.Records, w.end))
		})
	}
}

func checkCompacted(records []*kgo.Record, end int64) error {
	stored := map[string]int64{} // the last offset of each key
	for _, r := range records {
		key, value := compactedRecord(r.Offset)
		if string(r.Key) != key || !bytes.Equal(r.Value, value) {
			return fmt.Errorf("offset %d has %s=%s, want %s=%s", r.Offset, r.Key, r.Value, key, value)
		}
		stored[key] = r.Offset
	}
	for offset := range end {
		key, _ := compactedRecord(offset)
		if last, found := stored[key]; !found || last < offset {
			return fmt.Errorf("the acknowledged record of %s at offset %d is lost", key, offset)
		}
	}
	if int64(len(records)) >= end {
		return errors.New("the log is not compacted")
	}
	return nil
}
