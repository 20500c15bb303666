package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
)

// metadataHistory holds the committed records of the metadata log, without a gap. It outlasts the nodes' disks.
type metadataHistory []*kgo.Record

// with returns the history, continued by the records of a log that lie below an offset.
func (h metadataHistory) with(l StoredLog, end int64) (metadataHistory, error) {
	h = slices.Clip(h)
	for _, r := range l.Records {
		if r.Offset >= end {
			break
		}
		at := 0
		if len(h) > 0 {
			at = int(r.Offset - h[0].Offset)
		}
		switch {
		case at > len(h):
			return nil, fmt.Errorf("node %d continues at offset %d, after a gap", l.node, r.Offset)
		case at == len(h):
			h = append(h, r)
		case at >= 0 && !sameRecord(h[at], r):
			return nil, fmt.Errorf("the committed record at offset %d has changed: node %d has one of epoch %d, not %d",
				r.Offset, l.node, r.LeaderEpoch, h[at].LeaderEpoch)
		}
	}
	return h, nil
}

func sameRecord(a, b *kgo.Record) bool {
	return a.LeaderEpoch == b.LeaderEpoch && a.Timestamp.Equal(b.Timestamp) && bytes.Equal(a.Key, b.Key) &&
		bytes.Equal(a.Value, b.Value)
}

// recordMetadata waits until all running controllers agree with the history and with each other up to the high
// watermark, and continues the history to there.
func (c *Cluster) recordMetadata(t testing.TB) metadataHistory {
	t.Helper()
	_, q := c.Quorum(t)
	Retry(t, "the controllers to store the committed records", func(context.Context) error {
		logs, err := metadataLogs(c.Controllers)
		if err != nil {
			return err
		}
		slices.SortFunc(logs, func(a, b StoredLog) int { return len(b.bytes) - len(a.bytes) }) // the earliest start first
		continued := c.committed
		for _, l := range logs {
			// A log without records has just begun anew at a snapshot.
			if last := len(l.Records) - 1; last >= 0 && l.Records[last].Offset+1 < q.HighWatermark {
				return fmt.Errorf("node %d has not reached offset %d", l.node, q.HighWatermark)
			}
			if continued, err = continued.with(l, q.HighWatermark); err != nil {
				return err
			}
		}
		c.committed = continued
		return nil
	})
	return c.committed
}

// metadataLogs reads the copies of those nodes that run.
func metadataLogs(nodes []*Node) (logs []StoredLog, err error) {
	for _, n := range nodes {
		if n.responsive() {
			l, failed := n.StoredLog(kafka.MetadataTopic, 0)
			logs, err = append(logs, l), errors.Join(err, failed)
		}
	}
	return logs, err
}
