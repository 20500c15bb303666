//go:build synctests

package sim

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// Every replica has the same flipped bit, so no repair can hide what the leader does at it.
func TestCorruptBatchIsNeverServed(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		for _, one := range []struct {
			topic         string
			replicas      []int32
			fetch, lookup error
		}{
			{"replicated", []int32{1, 2, 3}, kerr.KafkaStorageError, kerr.KafkaStorageError},
			{"alone", []int32{1}, kerr.CorruptMessage, nil},
		} {
			c.CreateTopic(t, one.topic, nil, one.replicas)
			var times [3]int64
			for i := range times {
				times[i] = time.Now().UnixMilli()
				c.FillTopic(t, one.topic, 1)
				time.Sleep(3 * time.Second)
			}
			reader := c.Broker(1).Reader(one.topic, 0)
			cluster.RetryRead(t, c.Broker(1), reader.Fetch, 0)
			for _, id := range one.replicas {
				n := c.Broker(id)
				name := n.SegmentFiles(one.topic, 0)[0]
				info, err := n.FS.Stat(name)
				must.Succeed(t, err)
				n.FlipBit(t, name, info.Size()/3*2-3, 0)
			}
			for offset, want := range []error{nil, one.fetch, nil} {
				if _, err := reader.Fetch(t.Context(), int64(offset)); !errors.Is(err, want) {
					t.Errorf("%s: fetch at %d: %v, want %v", one.topic, offset, err, want)
				}
			}
			if _, err := reader.Lookup(t.Context(), times[1]); !errors.Is(err, one.lookup) {
				t.Errorf("%s: lookup: %v, want %v", one.topic, err, one.lookup)
			}
		}
	})
}
