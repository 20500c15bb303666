package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestEmptyPartitionWaitsForTheOldestBatch(t *testing.T) {
	// The oldest batch is not 0 if the producer has written to an earlier topic with this name.
	for _, retries := range [][]int32{{0, 1, 2, 3, 4}, {3, 4}} {
		for _, reconnect := range []bool{false, true} {
			w := newTestBroker(t)
			w.topic("a", 1, self)
			w.wantProduced(kerr.NotEnoughReplicas, 7, 3, 4)
			if reconnect {
				clear(w.conn.RejectedBatches)
			}
			w.wantProduced(nil, 7, retries...)
			w.wantProduced(nil, 8, 100) // its state may have expired
		}
	}
}

func TestEmptyFollowerRedirectsAnySequence(t *testing.T) {
	w := newTestBroker(t)
	w.topic("a", 1, other, self)
	w.wantProduced(kerr.NotLeaderForPartition, 7, 3)
}
