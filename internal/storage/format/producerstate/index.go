package producerstate

import (
	"slices"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
)

// Index finds the partitions of a broker in which a producer's epoch is above 0. It omits epoch 0, which most
// idempotent producers never leave, so that they need no memory here. The zero value is empty, and it is safe for
// concurrent use.
type Index struct {
	mu      locks.Mutex
	holders map[int64][]*Manager // by producer id
}

// Partitions returns the partitions that have a producer with an epoch above 0. A partition appears twice while it
// moves to another log directory.
func (x *Index) Partitions(producerID int64) (partitions []kafka.TopicPartition) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, m := range x.holders[producerID] {
		partitions = append(partitions, kafka.TopicPartition{Topic: m.o.Topic, Partition: m.o.Partition})
	}
	return partitions
}

func (x *Index) add(producerID int64, m *Manager) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.holders == nil {
		x.holders = map[int64][]*Manager{}
	}
	x.holders[producerID] = append(x.holders[producerID], m)
}

func (x *Index) remove(producerID int64, m *Manager) {
	x.mu.Lock()
	defer x.mu.Unlock()
	rest := slices.DeleteFunc(x.holders[producerID], func(holder *Manager) bool { return holder == m })
	if len(rest) == 0 {
		delete(x.holders, producerID)
	} else {
		x.holders[producerID] = rest
	}
}

// SetIndex moves the producers of m to an index, which m then keeps up to date. nil only removes them.
func (m *Manager) SetIndex(x *Index) {
	m.unindexAll()
	m.index = x
	for id, e := range m.producers.all {
		m.reindex(id, NoEpoch, e.ProducerEpoch)
	}
}

// reindex follows a change of a producer's epoch. NoEpoch stands for a producer that m does not have.
func (m *Manager) reindex(producerID int64, before, after int16) {
	switch {
	case m.index == nil:
	case before <= 0 && after > 0:
		m.index.add(producerID, m)
	case before > 0 && after <= 0:
		m.index.remove(producerID, m)
	}
}

func (m *Manager) unindexAll() {
	for id, e := range m.producers.all {
		m.reindex(id, e.ProducerEpoch, NoEpoch)
	}
}
