package logdir

import (
	"context"
	"errors"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
)

// never is the interval that turns a task off.
const never = time.Duration(1<<63 - 1)

// spaceCheckInterval is the time between attempts to move in-memory logs back to disk.
const spaceCheckInterval = 2 * time.Second

// schedule starts the periodic work.
func (m *Manager) schedule() {
	c := m.opts.Settings
	every := func(delay, period time.Duration, task func()) {
		if period > 0 && period != never {
			m.opts.Scheduler.Every(delay, period, task)
		}
	}
	first := c.InitialTaskDelay
	every(first, c.ScrubInterval, m.scrub)
	if m.opts.ReadOnly != nil {
		return
	}
	every(first, c.RetentionCheckInterval, m.retain)
	every(first, c.RecoveryPointInterval, func() { m.eachOnline(m.advanceRecoveryPoints) })
	every(first, c.StartOffsetInterval, func() { m.eachOnline(m.checkpointStartOffsets) })
	// Kafka waits a whole interval before the first run (ReplicaManager, UnifiedLog).
	every(c.ProducerIDExpirationInterval, c.ProducerIDExpirationInterval, m.expireProducers)
	// A replica must not come back online within a broker epoch, because it may have lost acknowledged records.
	if !m.opts.Replicated && (len(m.opts.Dirs) > 1 || len(m.BrokenLinks()) > 0) {
		every(retryInterval, retryInterval, m.RetryOffline)
	}
	m.cleaner.Start()
}

// eachOnline runs a task for every online directory. An error takes that directory offline. If the disk is merely full,
// the directory stays online and the next run tries again.
func (m *Manager) eachOnline(task func(*directory) error) {
	for _, d := range m.allDirs() {
		if m.failed(d) {
			continue
		}
		if err := task(d); commitlog.IsFull(err) {
			m.opts.Logger.Error("periodic task failed because the disk is full; it will run again", "dir", d.path, "error", err)
		} else if err != nil {
			m.fail(d, err)
		}
	}
}

// eachLog runs a task on every online log.
func (m *Manager) eachLog(task func(kafka.TopicPartition, *commitlog.Log)) {
	for _, d := range m.allDirs() {
		for tp, log := range m.onlineLogs(d) {
			task(tp, log)
		}
	}
}

// retain deletes expired segments. For compacted logs that is the cleaner's job, but retain triggers it too, because
// the cleaner's threads may be busy or turned off.
func (m *Manager) retain() {
	m.warnings.begin()
	defer m.warnings.end(m.opts.Logger)
	m.eachLog(func(tp kafka.TopicPartition, log *commitlog.Log) {
		m.warnings.check(m.opts.Logger, tp, log, m.opts.Clock())
		if log.Config().CleanupPolicy.Compact() {
			return
		}
		n, err := log.DeleteOldSegments(m.opts.Clock())
		if err != nil && !errors.Is(err, commitlog.ErrClosed) {
			m.opts.Logger.Error("cannot delete old segments", "partition", tp.String(), "error", err)
		}
		if n > 0 {
			m.opts.Logger.Info("old segments deleted", "partition", tp.String(), "segments", n,
				"log_start_offset", log.StartOffset(), "local_start_offset", log.LocalStartOffset())
		}
	})
	m.cleaner.ApplyRetention(context.Background())
}

// flushLog only logs an error, because a log that fails takes its directory offline itself.
func (m *Manager) flushLog(tp kafka.TopicPartition, log *commitlog.Log) {
	if err := log.Flush(); err != nil && !errors.Is(err, commitlog.ErrClosed) {
		m.opts.Logger.Error("cannot flush the log", "partition", tp.String(), "error", err)
	}
}

func (m *Manager) expireProducers() {
	now := m.opts.Clock()
	m.eachLog(func(_ kafka.TopicPartition, log *commitlog.Log) { log.ExpireProducers(now) })
}

// scheduleIO runs a task with slow I/O after a delay, in the background so that it does not block timed tasks.
func (m *Manager) scheduleIO(delay time.Duration, task func()) {
	m.opts.Scheduler.After(delay, func() { m.opts.Scheduler.Background(task) })
}
