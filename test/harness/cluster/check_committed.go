package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/cluster/replica"
)

// committedView is what a read_committed consumer gets from one replica. It ends at the last stable offset.
type committedView struct {
	offsetRange
	records []*kgo.Record
}

// readCommitted reads a leader or a follower from an offset on.
func (s Reader) readCommitted(ctx context.Context, start int64) (committedView, error) {
	v := committedView{offsetRange: offsetRange{start, start}}
	for {
		result, err := s.fetch(ctx, v.end, followerFetchVersion)
		if errors.Is(err, errNoRecords) && v.end >= result.stable {
			return v, nil
		} else if err != nil {
			return v, fmt.Errorf("offset %d: %w", v.end, err)
		}
		v.records, v.end = append(v.records, result.records...), result.next
	}
}

// table returns the last value of each key, which compaction must not change. A record without a key is listed under
// its offset.
func (v committedView) table() map[string]string {
	table := map[string]string{}
	for _, r := range v.records {
		applyTo(table, r)
	}
	return table
}

func applyTo(table map[string]string, r *kgo.Record) {
	switch {
	case len(r.Key) == 0:
		table[fmt.Sprint("offset ", r.Offset)] = string(r.Value)
	case r.Value == nil:
		delete(table, string(r.Key))
	default:
		table[string(r.Key)] = string(r.Value)
	}
}

// differences lists the keys whose values are not the same in two views.
func (v committedView) differences(other committedView) (keys []string) {
	own, others := v.table(), other.table()
	for key, value := range own {
		if theirs, found := others[key]; !found || theirs != value {
			keys = append(keys, key)
		}
		delete(others, key)
	}
	return slices.AppendSeq(keys, maps.Keys(others))
}

// Table returns what a read_committed consumer builds from partition 0 of a topic, which the node must lead.
func (n *Node) Table(t testing.TB, topic string) map[string]string {
	t.Helper()
	s := n.Reader(topic, 0)
	end := RetryRead(t, n, s.Lookup, replica.Latest).Offset
	return RetryRead(t, n, func(ctx context.Context, start int64) (committedView, error) {
		v, err := s.readCommitted(ctx, start)
		if err == nil && v.end < end {
			err = fmt.Errorf("the last stable offset is %d of %d", v.end, end)
		}
		return v, err
	}, RetryRead(t, n, s.Lookup, replica.Earliest).Offset).table()
}

// compareCommitted checks that all replicas of a topic are in sync and give a read_committed consumer the same result,
// up to compaction. It returns that result for each partition.
func (c *Cluster) compareCommitted(t testing.TB, topic string) []committedView {
	t.Helper()
	views := make([]committedView, len(c.WaitInSync(t, topic)))
	for i := range views {
		Retry(t, fmt.Sprintf("the committed records of %s-%d", topic, i), func(ctx context.Context) error {
			partitions, err := c.CheckPartitions(ctx, topic, InSync)
			if err == nil {
				views[i], err = c.compareViews(ctx, t, topic, partitions[i])
			}
			return err
		})
	}
	return views
}

// compareViews returns an error if waiting may help, and fails the test if two replicas disagree on the same offsets.
func (c *Cluster) compareViews(ctx context.Context, t testing.TB, topic string, p Partition) (committedView, error) {
	var first committedView
	start, err := c.Broker(p.Leader).Reader(topic, p.Partition).Lookup(ctx, replica.Earliest)
	if err != nil {
		return first, err
	}
	for i, id := range p.ISR {
		v, err := c.Broker(id).Reader(topic, p.Partition).readCommitted(ctx, start.Offset)
		switch {
		case err != nil:
			return first, fmt.Errorf("broker %d: %w", id, err)
		case i == 0:
			first = v
		case v.end != first.end:
			return first, fmt.Errorf("the last stable offset is %d on broker %d, and %d on broker %d", first.end, p.ISR[0],
				v.end, id)
		case v.differences(first) != nil:
			t.Fatalf("brokers %d and %d give different committed values in %s-%d for %q", p.ISR[0], id, topic, p.Partition,
				v.differences(first))
		}
	}
	return first, nil
}
