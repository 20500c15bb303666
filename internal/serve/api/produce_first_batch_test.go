package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka/metadata"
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

func TestRetriedBatchCannotOvertakeOnAnEmptyPartition(t *testing.T) {
	w := newTestBroker(t)
	w.topic("a", 1, self)
	w.wantProduced(kerr.NotEnoughReplicas, 7, 3, 4)
	w.wantProduced(kerr.NotEnoughReplicas, 7, 1, 2, 3, 4)
	w.wantProduced(nil, 7, 0, 1, 2, 3, 4)
}

func TestFirstBatchesAreBounded(t *testing.T) {
	var f firstBatches
	for key := range uint64(maxFirstBatches + 1) {
		if b := (firstBatch{key: key}); !f.add(b) || f.add(b) || len(f.rejected) > maxFirstBatches {
			t.Fatalf("batch %d was not rejected exactly once, or %d entries are too many", key, len(f.rejected))
		}
	}
}

func TestEmptyFollowerRedirectsAnySequence(t *testing.T) {
	w := newTestBroker(t)
	w.topic("a", 1, other, self)
	w.replay(&metadata.PartitionChangeRecord{TopicID: topicID("a"), Leader: other})
	w.wantProduced(kerr.NotLeaderForPartition, 7, 3)
}
