package txnrecovery

import (
	"maps"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/must"
)

func TestEpochsComeFromLocalReplicasIfPossible(t *testing.T) {
	for name, c := range map[string]struct {
		leader              int32
		replicas, isr, want []int32
	}{
		"in sync":       {2, []int32{1, 2, 3}, []int32{1, 2, 3}, []int32{1}},
		"out of sync":   {2, []int32{1, 2, 3}, []int32{2, 3}, []int32{1, 2}},
		"not a replica": {3, []int32{2, 3, 4}, []int32{2, 3, 4}, []int32{1, 3}},
		"no leader":     {-1, []int32{2, 3}, nil, []int32{1, 2, 3}},
	} {
		d, id := metadata.NewDelta(metadata.NewImage()), kafka.UUID{1}
		must.Succeed(t, d.Replay(metadata.Record{Body: &metadata.TopicRecord{Name: "a", TopicID: id}}))
		must.Succeed(t, d.Replay(metadata.Record{
			Body: &metadata.PartitionRecord{TopicID: id, Replicas: c.replicas, ISR: c.isr, Leader: c.leader}}))
		if got := slices.Sorted(maps.Keys(brokersToAsk(d.Image(), 1))); !slices.Equal(got, c.want) {
			t.Errorf("%s: broker 1 asks %v, want %v", name, got, c.want)
		}
	}
}
