package commitlog

// afterUnlock queues a background task, which starts once mu is released.
func (l *Log) afterUnlock(task func()) { l.writer.afterUnlock = append(l.writer.afterUnlock, task) }

// unlock releases mu and starts the queued tasks.
func (l *Log) unlock() {
	tasks := l.writer.afterUnlock
	l.writer.afterUnlock = nil
	l.mu.Unlock()
	l.background(tasks)
}

// startQueuedTasks is for a caller that held another lock when it released mu.
func (l *Log) startQueuedTasks() {
	l.mu.Lock()
	l.unlock()
}

// lockAll blocks appends, flushes and the renaming of removed segments.
func (l *Log) lockAll() {
	l.flushMu.Lock()
	l.groupCommit.mu.Lock()
	l.renameMu.Lock()
	l.mu.Lock()
}

func (l *Log) unlockAll() {
	tasks := l.writer.afterUnlock
	l.writer.afterUnlock = nil
	l.mu.Unlock()
	l.renameMu.Unlock()
	l.groupCommit.mu.Unlock()
	l.flushMu.Unlock()
	l.changed()
	l.background(tasks)
}

// background passes tasks to Options.Background, or runs them inline if that is nil. The caller holds no lock.
func (l *Log) background(tasks []func()) {
	for _, t := range tasks {
		if l.o.Background != nil {
			l.o.Background(t)
		} else {
			t()
		}
	}
}
