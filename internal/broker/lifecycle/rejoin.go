package lifecycle

import (
	"cmp"
	"slices"
	"sync"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// After it has stepped aside, the broker avoids leadership until it has been healthy for 5 seconds. Each time that it
// steps aside again within 10 minutes, this delay doubles, up to 5 minutes. During the delay, it can still lead a new
// partition or one with no other eligible replica, and it can win an election that an operator requests.

// lostLogs holds the replicas whose logs were incomplete at startup, until a leader adds them to the ISR. From then on
// a log is complete, even if that leader is gone.
//
// ISR membership alone does not prove that a leader added the replica, because the controller may leave the last
// replica of a leaderless partition in the ISR. So this process must first have seen the replica outside the ISR, or
// must see it in the ISR of a partition that has a leader.
type lostLogs struct {
	mu         locks.Mutex
	wasOutside map[kafka.TopicIDPartition]bool
	accepted   sync.Map // the keys are the kafka.TopicIDPartition of the logs that --accept-lost-logs applies to
}

func (l *lostLogs) accept(id kafka.TopicIDPartition) { l.accepted.Store(id, nil) }

func (l *lostLogs) isAccepted(id kafka.TopicIDPartition) bool {
	_, accepted := l.accepted.Load(id)
	return accepted
}

func (l *lostLogs) add(id kafka.TopicIDPartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.wasOutside == nil {
		l.wasOutside = map[kafka.TopicIDPartition]bool{}
	}
	l.wasOutside[id] = false
}

func (l *lostLogs) has(id kafka.TopicIDPartition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, lost := l.wasOutside[id]
	return lost
}

func (l *lostLogs) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.wasOutside)
}

// follow forgets the logs that are complete again or deleted. The first delta must hold a full image that includes this
// run's registration.
func (l *lostLogs) follow(d *metadata.Delta, node int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.wasOutside) == 0 {
		return
	}
	for _, c := range d.Topics() {
		for p := range c.Partitions() {
			l.update(kafka.TopicIDPartition{TopicID: cmp.Or(c.After, c.Before).ID, Partition: p.Key}, p.After, node)
		}
	}
}

// update processes the new state of a partition, which is nil if it was deleted. Being in the ELR counts as having
// joined the ISR, because images may skip states and only an ISR member can enter the ELR. The caller must hold l.mu.
func (l *lostLogs) update(id kafka.TopicIDPartition, p *metadata.Partition, node int32) {
	switch wasOutside, lost := l.wasOutside[id]; {
	case !lost:
	case p == nil:
		delete(l.wasOutside, id)
	case !slices.Contains(p.ISR, node) && !slices.Contains(p.ELR, node):
		l.wasOutside[id] = true
	case wasOutside || p.Leader != metadata.NoLeader && slices.Contains(p.ISR, node):
		delete(l.wasOutside, id)
	}
}
