package logdir

import (
	"context"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/cleaner"
)

func (m *Manager) newCleaner() *cleaner.Cleaner {
	return cleaner.New(cleaner.Options{
		FS: m.opts.FS, Config: m.opts.Settings.Cleaner, Clock: m.opts.Clock, Sleep: m.sleep, Logger: m.opts.Logger,
		Failed: m.cleanerFailed, Memory: m.opts.Memory, BatchMemory: m.opts.BatchMemory,
		Logs:      func() []cleaner.Partition { return m.cleanable(false) },
		Compacted: func() []cleaner.Partition { return m.cleanable(true) },
	})
}

// Cleaner returns the log cleaner, which runs from the end of [Manager.Load] until [Manager.Close].
func (m *Manager) Cleaner() *cleaner.Cleaner { return m.cleaner }

// cleanable returns the logs that are online and on disk.
func (m *Manager) cleanable(onlyCompacted bool) (out []cleaner.Partition) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for tp, e := range m.logs {
		if e.dir.failure == nil && e.memory == nil && (!onlyCompacted || e.log.Config().CleanupPolicy.Compact()) {
			out = append(out, cleaner.Partition{Name: tp, Log: e.log, Dir: e.dir.path})
		}
	}
	return out
}

// cleanerFailed handles an I/O error on cleaner-offset-checkpoint. The directory goes offline unless its disk is merely
// full.
func (m *Manager) cleanerFailed(dir string, err error) {
	for _, d := range m.allDirs() {
		if d.path != dir {
			continue
		}
		if commitlog.IsFull(err) {
			m.opts.Logger.Error("periodic task failed because the disk is full; it will run again", "dir", dir, "error", err)
		} else {
			m.fail(d, err)
		}
	}
}

// sleep waits on the scheduler's clock.
func (m *Manager) sleep(ctx context.Context, d time.Duration) error {
	over := make(chan struct{})
	m.opts.Scheduler.After(d, func() { close(over) })
	select {
	case <-over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// CleanedTo is [cleaner.Cleaner.CleanedTo] for the current log of a partition.
func (m *Manager) CleanedTo(tp kafka.TopicPartition) (int64, error) {
	d, found := m.DirectoryOf(tp)
	if !found {
		return 0, ErrUnknownPartition
	}
	return m.cleaner.CleanedTo(d.Path, tp)
}
