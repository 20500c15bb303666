package logdir

import (
	"time"

	"tidemark/internal/base/locks"
)

// indexBuildDelay lets the requests that found an index missing finish before its build competes for the disk.
const indexBuildDelay = time.Second

// indexBuilds runs the background index builds of a log directory one at a time, because each reads a whole segment.
type indexBuilds struct {
	mu    locks.Mutex
	queue []func() // the first task is scheduled or running
}

func (b *indexBuilds) add(s Scheduler, task func()) {
	b.mu.Lock()
	b.queue = append(b.queue, task)
	first := len(b.queue) == 1
	b.mu.Unlock()
	if first {
		s.After(indexBuildDelay, func() { b.start(s, task) })
	}
}

func (b *indexBuilds) start(s Scheduler, task func()) {
	s.Background(func() {
		task()
		if next := b.advance(); next != nil {
			b.start(s, next)
		}
	})
}

func (b *indexBuilds) advance() (next func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queue = b.queue[1:]; len(b.queue) == 0 {
		b.queue = nil
		return nil
	}
	return b.queue[0]
}
