package logdir

import (
	"sync"
	"sync/atomic"
)

// countingMutex guards a Set and counts its changes. A periodic job compares the count with that of its last run, so
// that an idle broker does not visit every partition again. The job must read the count before it reads anything else.
type countingMutex struct {
	sync.RWMutex
	// changes rises after each writer. The logs raise it too; see commitlog.Options.Changes.
	changes atomic.Uint64
}

// Unlock counts a change, whether or not the writer has made one.
func (m *countingMutex) Unlock() {
	m.changes.Add(1)
	m.RWMutex.Unlock()
}
