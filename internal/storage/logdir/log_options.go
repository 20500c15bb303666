package logdir

import (
	"math"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// logOptions returns the options for the log in a partition directory, with the checkpoint entries that were read at
// startup. whole is nil if a sync of the log directory's file system does not cover the log.
func (m *Manager) logOptions(f foundDir, whole vfs.Whole, a Assignment) commitlog.Options {
	settings := m.settings()
	// The callbacks live as long as the log, so they capture only these values and not all of f.
	d := f.dir
	tp := f.tp
	syncs := m.newSyncWatcher(a.Config.SyncsEachAppend())
	changed := func(log *commitlog.Log, found segment.Finding) {
		syncs.logChanged(log)
		m.logChanged(d, log, found)
	}
	o := commitlog.Options{
		FS: m.opts.FS, Dir: f.path(), Topic: f.tp.Topic, Partition: f.tp.Partition, TopicID: a.TopicID, Config: a.Config,
		Clock: m.opts.Clock, Rand: m.opts.Rand, Logger: m.opts.Logger,
		Files: m.opts.Files, Pages: m.opts.Pages,
		Background:             m.opts.Scheduler.Background,
		After:                  func(delay time.Duration, task func()) { m.scheduleIO(m.removalDelay(d, delay), task) },
		Timer:                  m.scheduleIO,
		Failed:                 func(err error) { m.fail(d, err) },
		Save:                   func() { m.saveOffsets(d) },
		Tier:                   m.opts.Tier,
		Metrics:                m.opts.Metrics,
		Changed:                changed,
		DeferChecks:            true,
		Memory:                 m.opts.Memory,
		BatchMemory:            m.opts.BatchMemory,
		ProducerIndex:          m.Producers,
		ProducerIDExpirationMs: settings.ProducerIDExpirationMs,
		VerifyTransactions:     settings.VerifyTransactions,
	}
	if m.opts.Replicated {
		o.Kind = recovery.ReplicaKind(a.Sole || !a.Assigned)
	}
	o.FindHoles = a.Assigned && a.Sole && f.state == layout.Live
	o.Missing = a.Missing
	o.LastRun = f.lastRun(a)
	if m.opts.Replicated || o.FindHoles || !o.Clean {
		o.FirstDirty = firstDirty(m.cleaner.FirstDirty(d.path, tp))
	}
	if m.opts.ReadOnly == nil {
		o.ShortOfSpace, o.Reserved = m.spaceOf(d, o.Dir, whole == nil)
		o.Retract = func(log *commitlog.Log) error { return m.retractFor(d, tp, log) }
	}
	if o.FirstDirty > 0 && f.state == layout.Live && m.opts.ReadOnly == nil {
		o.LowerFirstDirty = func(offset int64) error {
			return m.cleaner.EditCheckpoint(d.path, func(entries checkpoint.Offsets) { entries[tp] = offset })
		}
	}
	if m.opts.GroupCommit && m.opts.ReadOnly == nil {
		o.FlushSlots = d.flushSlots
	}
	if whole != nil {
		o.SyncAll = whole.Sync
	}
	return o
}

// lastRun returns what the log directory knows about the last run of a log, except for the cleaner's checkpoint.
func (f foundDir) lastRun(a Assignment) recovery.LastRun {
	d := f.dir
	_, listed := d.startOffsets[f.tp]
	run := recovery.LastRun{Clean: f.closedCleanly(), StartLost: d.startOffsetsLost && !listed}
	// In each of these cases the recovery point may be far too low, so corruption above it need not come from a crash.
	run.KeepIntact = d.recoveryPointsLost || d.clean.Found || !a.Assigned || f.state != layout.Live
	if f.state == layout.Live {
		run.FirstAtShutdown = d.localStarts.Of(f.tp)
		run.AppendsSynced = d.syncedLogs.all()[f.tp]
	}
	// Otherwise the checkpoint entries describe another directory of the same partition.
	if f.state == layout.Live || f.state == layout.Future && a.Assigned {
		run.RecoveryPoint = d.recoveryPoints[f.tp]
		run.StartOffset = d.startOffsets[f.tp]
		run.HighWatermark = d.highWatermarks[f.tp]
	}
	return run
}

// firstDirty assumes that a whole log is compacted if the cleaner's checkpoint cannot be read.
func firstDirty(offset int64, _ bool, err error) int64 {
	if err != nil {
		return math.MaxInt64
	}
	return offset
}
