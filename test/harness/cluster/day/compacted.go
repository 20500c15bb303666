package day

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

const compactedName = "table"

// compactedTopic has one partition, on brokers 1 and 2. Its log has gaps throughout, and most of its records are older
// than delete.retention.ms.
type compactedTopic struct {
	cluster *cluster.Cluster
	latest  map[string]int64 // the offset of each key's last record
}

// newCompactedTopic lets the cleaner run only once, because its I/O would otherwise count toward arbitrary steps.
func newCompactedTopic(t *testing.T, c *cluster.Cluster, size int64) *compactedTopic {
	const dirtyRatio = "min.cleanable.dirty.ratio"
	c.CreateTopic(t, compactedName,
		map[string]string{"cleanup.policy": "compact", dirtyRatio: "1", "segment.ms": "86400000"}, []int32{1, 2})
	var records []*kgo.Record
	value, old := make([]byte, valueBytes), time.Now().Add(-72*time.Hour)
	for i := range size / valueBytes {
		records = append(records, &kgo.Record{Key: fmt.Append(nil, i), Value: value, Timestamp: old})
		if i%4 == 0 {
			records = append(records, &kgo.Record{Key: []byte("overwritten"), Value: value, Timestamp: old})
		}
	}
	topic := &compactedTopic{cluster: c, latest: map[string]int64{}}
	topic.write(t, records...)
	topic.update(t) // the current timestamp rolls the segment
	setTopicConfig(t, c, compactedName, dirtyRatio, "0")
	for _, n := range c.Brokers[:2] {
		eventually.True(t, "the compaction on "+n.String(), func() bool {
			stored := storedBytes(n)
			return size < stored && stored < size+size/8
		})
	}
	setTopicConfig(t, c, compactedName, dirtyRatio, "1")
	return topic
}

func (c *compactedTopic) update(t *testing.T) {
	c.write(t, &kgo.Record{Key: []byte("updated"), Value: []byte("value")})
}

func (c *compactedTopic) write(t *testing.T, records ...*kgo.Record) {
	produce(t, c.cluster, compactedName, records)
	for _, r := range records {
		c.latest[string(r.Key)] = r.Offset
	}
}

// check verifies that every replica has the last record of each key.
func (c *compactedTopic) check(t *testing.T) {
	for _, id := range c.cluster.WaitInSync(t, compactedName)[0].Replicas {
		log, err := c.cluster.Broker(id).StoredLog(compactedName, 0)
		must.Succeed(t, err)
		stored := map[string]int64{}
		for _, r := range log.Records {
			stored[string(r.Key)] = r.Offset
		}
		if !maps.Equal(stored, c.latest) {
			t.Errorf("the last records of the %d keys on broker %d are not the %d that were acknowledged",
				len(stored), id, len(c.latest))
		}
	}
}

// storedBytes returns the size of a broker's replica of the compacted topic.
func storedBytes(n *cluster.Node) (size int64) {
	for _, path := range n.SegmentFiles(compactedName, 0) {
		if info, err := n.FS.Stat(path); err == nil { // the cleaner may have removed it
			size += info.Size()
		}
	}
	return size
}
