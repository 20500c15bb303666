package incident

import (
	"slices"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka/metadata"
)

const (
	maxDeletions     = 1024
	deletionLifetime = time.Hour
)

type deletion struct {
	topic string
	at    time.Time
}

// DeletionLog remembers the most recently deleted topics. The zero value is ready, and it is safe for concurrent use.
type DeletionLog struct {
	mu  locks.Mutex
	all []deletion // oldest first
}

// Follow records the topics that a metadata change deletes.
func (l *DeletionLog) Follow(d *metadata.Delta, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, change := range d.Topics() {
		if change.After == nil {
			l.all = append(l.all[max(len(l.all)+1-maxDeletions, 0):], deletion{change.Before.Name, now})
		}
	}
}

// DeletedAt returns when a topic was last deleted, or the zero time unless that was in the last hour. l may be nil.
func (l *DeletionLog) DeletedAt(topic string, now time.Time) time.Time {
	if l == nil {
		return time.Time{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, d := range slices.Backward(l.all) {
		if d.topic == topic && now.Sub(d.at) <= deletionLifetime {
			return d.at
		}
	}
	return time.Time{}
}
