package metadata

import (
	"testing"

	"tidemark/internal/kafka"
)

func TestUncleanEpoch(t *testing.T) {
	p, err := newPartition(&PartitionRecord{Replicas: []int32{1, 2}, Leader: 1, LeaderEpoch: 5})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		leader   int32
		recovery int8
		want     int32
	}{
		{2, NoRecoveryChange, 5},
		{NoLeader, LeaderRecovering, 5},
		{1, NoRecoveryChange, 8},
		{NoLeaderChange, LeaderRecovered, 8},
		{2, NoRecoveryChange, 8},
	} {
		change := NewPartitionChange(kafka.ZeroUUID, 0)
		change.Leader, change.LeaderRecoveryState = step.leader, step.recovery
		if p, err = p.With(change); err != nil || p.UncleanEpoch != step.want {
			t.Fatalf("step %d: got %+v and error %v, want the unclean epoch %d", i, p, err, step.want)
		}
	}
}
