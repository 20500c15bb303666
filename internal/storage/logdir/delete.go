package logdir

import (
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/layout"
)

// Delete removes a partition and its future replica from the manager, and renames their directories. The files are
// removed after Settings.KeepDeleted, or after Settings.DeleteDelay if the topic still exists. As in Kafka, the topic's
// file.delete.delay.ms does not apply. Reads in progress keep their segments.
//
// Errors: ErrUnknownPartition; *OfflineError, also for an I/O error, which takes the directory offline.
func (m *Manager) Delete(tp kafka.TopicPartition) error {
	return m.DeleteAll([]kafka.TopicPartition{tp})[0]
}

// DeleteAll deletes partitions and syncs each directory once. It returns the errors in the order of the partitions.
func (m *Manager) DeleteAll(tps []kafka.TopicPartition) []error {
	if len(tps) == 0 {
		return nil
	}
	m.moves.mu.Lock()
	defer m.moves.mu.Unlock()
	errs := make([]error, len(tps))
	dirOf := make([]*directory, len(tps))
	deleted := map[*directory][]kafka.TopicPartition{}
	syncErrs := map[*directory]error{}
	for i, tp := range tps {
		if dirOf[i], errs[i] = m.detach(tp); dirOf[i] != nil {
			deleted[dirOf[i]] = append(deleted[dirOf[i]], tp)
		}
		if d, _ := m.detachFuture(tp); d != nil { // on error, the future replica's directory is already offline
			deleted[d] = append(deleted[d], tp)
		}
	}
	for d, names := range deleted {
		m.cleaner.Forget(d.path, names...)
		syncErrs[d] = m.syncRenamed(d)
	}
	for i := range errs {
		if errs[i] == nil {
			errs[i] = syncErrs[dirOf[i]]
		}
	}
	return errs
}

// syncRenamed makes the new names of partition directories durable.
func (m *Manager) syncRenamed(d *directory) error {
	if err := m.opts.FS.SyncDir(d.path); err != nil {
		m.fail(d, err)
		return &OfflineError{Dir: d.path, Cause: err}
	}
	return nil
}

// detach removes a partition from the manager and renames its directory. It returns the log directory, or nil if
// nothing was removed. The caller must sync that directory and call the cleaner's Forget.
func (m *Manager) detach(tp kafka.TopicPartition) (*directory, error) {
	m.forgetMissing(tp)
	if _, err := m.Log(tp); err != nil {
		return nil, err
	}
	m.mu.Lock()
	e, ok := m.logs[tp]
	m.removeLog(tp)
	delete(m.misplaced, tp)
	m.mu.Unlock()
	if !ok {
		return nil, ErrUnknownPartition
	}
	defer m.cleaner.Pause(tp)()
	return e.dir, m.discard(tp, e)
}

// discard closes a detached log, renames its directory to -delete and schedules the removal.
func (m *Manager) discard(tp kafka.TopicPartition, e *entry) error {
	start, firstBase := e.log.StartOffset(), e.log.FirstBaseOffset()
	// Close before renaming. Otherwise a background flush would miss its files and take the directory offline.
	if err := e.log.Abandon(); err != nil {
		m.opts.Logger.Warn("cannot close the log of a deleted partition", "partition", tp.String(), "error", err)
	}
	renamed := foundDir{dir: e.dir, partitionDir: dirName(tp, m.opts.NewID(), layout.Deleted), tp: tp,
		state: layout.Deleted}
	if err := m.renamePartitionDir(e.log.Dir(), renamed.path()); err != nil {
		m.fail(e.dir, err)
		return &OfflineError{Dir: e.dir.path, Cause: err}
	}
	e.log.SetDir(renamed.path())
	if start > firstBase { // otherwise a restore of this directory would bring deleted records back
		if err := MarkStart(e.dir.fs, renamed.path(), start); err != nil {
			m.opts.Logger.Warn("cannot save the log start offset of a deleted partition", "partition", tp.String(), "error", err)
		}
	}
	m.keepDeleted(renamed, 0)
	return nil
}
