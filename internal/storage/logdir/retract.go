package logdir

import (
	"maps"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
)

// A checkpoint entry has a topic name and a partition, but no topic id. After a crash it is applied to whichever log
// has that name. One invariant makes this safe, no matter how the earlier log or its last records were removed: before
// a partition directory is created, and before a log grows again, no entry on disk exceeds the true value for that log.
//
// For example, a log with the recovery point 1000 is truncated to offset 400 and grows to 700. If the entry were still
// 1000 at a crash, recovery would skip the records from 400 on, which were never flushed. To retract an entry is to
// lower or remove it before that can happen.
//
// Deletions and truncations themselves therefore need no checkpoint. They work on a full disk, and many of them share
// one rewrite.

// checkpointFile is one of the four checkpoint files with an entry for each partition.
type checkpointFile struct {
	entry    func(kafka.TopicPartition) (int64, bool, error)
	edit     func(entryEdit) error
	maxValid func(*commitlog.Log) int64 // the highest valid entry for a log
}

// checkpointFiles returns the files of a directory. The caller holds d.checkpointMu while it uses them.
func (m *Manager) checkpointFiles(d *directory) []checkpointFile {
	own := func(f *offsetsFile, maxValid func(*commitlog.Log) int64) checkpointFile {
		return checkpointFile{edit: f.edit, maxValid: maxValid, entry: func(tp kafka.TopicPartition) (int64, bool, error) {
			offset, found := f.entries[tp]
			return offset, found, nil
		}}
	}
	return []checkpointFile{
		own(&d.saved.startOffsets, (*commitlog.Log).MaxCheckpointedStart),
		own(&d.saved.recoveryPoints, (*commitlog.Log).RecoveryPoint),
		own(&d.saved.highWatermarks, (*commitlog.Log).EndOffset),
		{
			entry:    func(tp kafka.TopicPartition) (int64, bool, error) { return m.cleaner.FirstDirty(d.path, tp) },
			edit:     func(e entryEdit) error { return m.cleaner.EditCheckpoint(d.path, e.apply) },
			maxValid: (*commitlog.Log).EndOffset,
		},
	}
}

// retractFor makes sure that no checkpoint entry exceeds the true value for one log. If log is nil, the partition is
// about to be created in this directory, and must have no entry at all.
func (m *Manager) retractFor(d *directory, tp kafka.TopicPartition, log *commitlog.Log) error {
	if err := m.retractSynced(d, tp, log); err != nil {
		return err
	}
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	for _, f := range m.checkpointFiles(d) {
		offset, found, err := f.entry(tp)
		if err != nil {
			return err
		}
		if found && (log == nil || offset > f.maxValid(log)) {
			return m.retract(d)
		}
	}
	return nil
}

// retractDeleted removes the checkpoint entries of a deleted log before its directory is removed. Without that
// directory, a startup would attribute them to the next topic with the same name.
func (m *Manager) retractDeleted(d *directory, tp kafka.TopicPartition) {
	m.mu.RLock()
	due := m.loaded && !m.closed && d.failure == nil && m.logs[tp] == nil
	m.mu.RUnlock()
	if due {
		_ = m.retractFor(d, tp, nil) // a full disk must not block the removal; the next checkpoint reports other errors
	}
}

func (m *Manager) lockAndRetract(d *directory) error {
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	return m.retract(d)
}

// retract removes the entries of the logs that a directory no longer has, and lowers those of logs that have shrunk. It
// writes only the files that change. The caller holds d.checkpointMu, and the directory is loaded.
func (m *Manager) retract(d *directory) error {
	notOpen := m.notOpenOnDisk(d)
	logs := make(map[kafka.TopicPartition]*commitlog.Log, len(d.saved.highWatermarks.entries))
	for tp, e := range m.checkpointedEntries(d) {
		logs[tp] = e.log
	}
	for _, f := range m.checkpointFiles(d) {
		err := f.edit(func(tp kafka.TopicPartition, offset int64) (int64, bool) {
			if log := logs[tp]; log != nil && !notOpen[tp] {
				return min(offset, f.maxValid(log)), true
			}
			return offset, notOpen[tp]
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// notOpenOnDisk returns the partitions that have files in a log directory, but no open log that reflects those files.
// Call it before listing the open logs; see brokenLinkEntries.
func (m *Manager) notOpenOnDisk(d *directory) map[kafka.TopicPartition]bool {
	notOpen := map[kafka.TopicPartition]bool{}
	for _, l := range m.linksIn(d) {
		notOpen[l.tp] = true
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for tp, e := range m.logs {
		if e.dir == d && e.memory != nil {
			notOpen[tp] = true
		}
	}
	for tp, e := range m.abandoned {
		if e.dir == d {
			notOpen[tp] = true
		}
	}
	return notOpen
}

// dropEntries removes the entries of the given partitions from the checkpoint files and their in-memory copies.
func (m *Manager) dropEntries(d *directory, tps []kafka.TopicPartition) error {
	gone := make(map[kafka.TopicPartition]bool, len(tps))
	for _, tp := range tps {
		gone[tp] = true
	}
	var drop entryEdit = func(tp kafka.TopicPartition, offset int64) (int64, bool) { return offset, !gone[tp] }
	for _, loaded := range []*checkpoint.Offsets{&d.recoveryPoints, &d.startOffsets, &d.highWatermarks} {
		*loaded = maps.Clone(*loaded)
		drop.apply(*loaded)
	}
	if m.opts.ReadOnly != nil {
		return nil
	}
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	for _, f := range m.checkpointFiles(d) {
		if err := f.edit(drop); err != nil {
			return err
		}
	}
	return nil
}
