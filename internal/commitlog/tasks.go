package commitlog

import (
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// afterUnlock keeps a task for the time after mu is unlocked.
func (l *Log) afterUnlock(task func()) { l.writer.afterUnlock = append(l.writer.afterUnlock, task) }

// unlock unlocks mu and hands the tasks that came up to the background.
func (l *Log) unlock() {
	tasks := l.writer.afterUnlock
	l.writer.afterUnlock = nil
	l.mu.Unlock()
	l.background(tasks)
}

// lockAll keeps flushes and removals away too.
func (l *Log) lockAll() {
	l.flushMu.Lock()
	l.deleting.renameMu.Lock()
	l.mu.Lock()
}

// unlockAll ends lockAll.
func (l *Log) unlockAll() {
	tasks := l.writer.afterUnlock
	l.writer.afterUnlock = nil
	l.mu.Unlock()
	l.deleting.renameMu.Unlock()
	l.flushMu.Unlock()
	l.background(tasks)
}

// background runs tasks where [Options] say. The caller holds no lock.
func (l *Log) background(tasks []func()) {
	for _, t := range tasks {
		if l.o.Background != nil {
			l.o.Background(t)
		} else {
			t()
		}
	}
}

// after runs a task when a delay has passed, at once where no scheduler is given.
func (l *Log) after(ms int64, task func()) {
	if l.o.After == nil {
		task()
		return
	}
	l.o.After(time.Duration(min(ms, int64(1<<62)/1e6))*time.Millisecond, task)
}

// inParallelBy is inParallel with so many at once at most.
func inParallel(most, n int, each func(i int) error) error {
	if n == 1 {
		return each(0)
	}
	var group errgroup.Group
	var next atomic.Int64
	for range min(n, most) {
		group.Go(func() error {
			for i := int(next.Add(1)) - 1; i < n; i = int(next.Add(1)) - 1 {
				if err := each(i); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}
