package logdir

import (
	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
)

// EarlyDeletion means that retention.ms has deleted records soon after their arrival, because of their old timestamps.
// The log keeps no trace of that.
type EarlyDeletion struct {
	AtMs      int64
	Timestamp int64 // largest timestamp of the deleted records
}

// earlyDeletions holds the latest early deletion of each partition.
type earlyDeletions struct {
	mu     locks.Mutex
	latest map[kafka.TopicPartition]EarlyDeletion
}

func (e *earlyDeletions) note(tp kafka.TopicPartition, d EarlyDeletion) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.latest == nil || len(e.latest) > maxRemembered {
		e.latest = map[kafka.TopicPartition]EarlyDeletion{}
	}
	e.latest[tp] = d
}

// EarlyDeletion returns a partition's latest early deletion since startup, or the zero value.
func (m *Manager) EarlyDeletion(tp kafka.TopicPartition) EarlyDeletion {
	e := &m.warnings.early
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.latest[tp]
}
