package member

import (
	"slices"
	"sync"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// lostLogs holds the replicas whose logs this start found incomplete, until a leader takes them into the in-sync set.
// From then on a log is whole, even if that leader is gone.
//
// Being in the set does not prove that, because the controller may leave the last member of a leaderless partition
// there. So the replica must have been seen outside the set, or beside a leader, in this run.
type lostLogs struct {
	mu         sync.Mutex
	wasOutside map[kafka.TopicIDPartition]bool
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

// follow forgets the logs that are whole again or deleted. The image must show this run's registration. Images may skip
// states, and only the in-sync set leads into the eligible leader replicas, so those count as well.
func (l *lostLogs) follow(image *metadata.Image, node int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, wasOutside := range l.wasOutside {
		var p *metadata.Partition
		if topic := image.TopicByID(id.TopicID); topic != nil {
			p = topic.Partition(id.Partition)
		}
		switch {
		case p == nil:
			delete(l.wasOutside, id)
		case !slices.Contains(p.ISR, node) && !slices.Contains(p.ELR, node):
			l.wasOutside[id] = true
		case wasOutside || p.Leader != metadata.NoLeader && slices.Contains(p.ISR, node):
			delete(l.wasOutside, id)
		}
	}
}
