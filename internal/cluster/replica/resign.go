package replica

import (
	"sync/atomic"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Package health decides when a broker gives up its replicas. The functions in this file supply its input and apply
// its decisions. They take no partition lock, because a hung disk can keep those held.

// Resignation is the reason for [Partition.StepAside].
type Resignation struct {
	Cause string
	// Diverged means that a follower has committed records at offsets for which this leader has others or none. Those
	// take precedence over the records that the leader has acknowledged with acks=1.
	Diverged bool
}

// StepAside asks the controller to remove this replica from the ISR, and to elect another leader if it leads. Nothing
// happens unless another in-sync replica is available, and the followers get all acknowledged records. It does not
// block. The replica rejoins by fetching.
func (p *Partition) StepAside(r Resignation) {
	if p.cluster != nil && p.cluster.Resign != nil {
		p.cluster.Resign(kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID}, r)
	}
}

// Withdraw sets the replicas that have left their ISRs and must stay out. They do not fetch, and they reject reads and
// appends even if the metadata that ends their leadership cannot be applied.
func (m *Manager) Withdraw(ids []kafka.TopicIDPartition) {
	listed := make(map[kafka.TopicIDPartition]bool, len(ids))
	for _, id := range ids {
		listed[id] = true
	}
	for _, p := range m.Partitions() {
		withdrawn := listed[kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID}]
		if p.withdrawn.Swap(withdrawn) != withdrawn {
			p.markDirty()
		}
	}
}

// KeepFollowers suspends or resumes the removal of lagging followers from the ISRs, so that they can take over. It does
// not apply to a partition whose followers lack acknowledged records.
func (m *Manager) KeepFollowers(keep bool) { m.cluster.keepFollowers.Store(keep) }

// NoteFetch records that a fetch request from another broker has arrived.
func (m *Manager) NoteFetch(broker int32) {
	if m.cluster == nil {
		return
	}
	if fetched, watched := m.cluster.fetched.Load(broker); watched {
		fetched.(*atomic.Bool).Store(true)
	}
}

// HasFetched reports whether a broker has sent a fetch request since the previous call.
func (m *Manager) HasFetched(broker int32) bool {
	fetched, _ := m.cluster.fetched.LoadOrStore(broker, new(atomic.Bool))
	return fetched.(*atomic.Bool).Swap(false)
}

// beginWrite marks the start of disk I/O for which a producer or a leader waits.
func (p *Partition) beginWrite() logdir.Write {
	if p.dirs == nil {
		return logdir.Write{}
	}
	return p.dirs.Writes.Begin()
}

func (p *Partition) noteFullDisk(err error) {
	if err != nil && p.dirs != nil && vfs.IsFull(err) {
		p.dirs.NoteFull(p.Name())
	}
}
