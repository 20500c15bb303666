package producerstate

import (
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

func TestIndexFollowsTheProducersOfItsManagers(t *testing.T) {
	const producers = 4
	rng, index := rand.New(rand.NewPCG(trial.Seed(t), 0)), new(Index)
	var managers []*Manager
	for partition := range int32(3) {
		managers = append(managers, New(Options{Topic: "a", Partition: partition, ExpirationMs: 20}, nil))
	}
	for now := range int64(3000) {
		m, other := managers[rng.IntN(len(managers))], managers[rng.IntN(len(managers))]
		switch rng.IntN(12) {
		case 0:
			m.Expire(now)
		case 1:
			m.Reset(other.ActiveProducers())
		case 2:
			if m != other {
				m.Adopt(other)
			}
		case 3:
			m.SetIndex([]*Index{nil, index, index}[rng.IntN(3)])
		default:
			_, _, err := m.Replay(Batch{ProducerID: rng.Int64N(producers), ProducerEpoch: int16(rng.IntN(3)),
				BaseOffset: now, LastOffset: now, MaxTimestamp: now})
			must.Succeed(t, err)
		}
		for id := range int64(producers) {
			var want []kafka.TopicPartition
			for _, m := range managers {
				if e, ok := m.Get(id); ok && e.ProducerEpoch > 0 && m.index != nil {
					want = append(want, kafka.TopicPartition{Topic: "a", Partition: m.o.Partition})
				}
			}
			got := index.Partitions(id)
			slices.SortFunc(got, func(a, b kafka.TopicPartition) int { return int(a.Partition - b.Partition) })
			if _, listed := index.holders[id]; !slices.Equal(got, want) || listed != (len(want) > 0) {
				t.Fatalf("step %d: producer %d is in %v, want %v", now, id, got, want)
			}
		}
	}
}
