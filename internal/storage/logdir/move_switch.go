package logdir

import (
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
)

// While the broker switches to the finished copy, the partition's requests and all metadata changes wait for a few
// syncs.
//
// A crash can leave two identical directories if the metadata disk is full or metadata.version is below 3.7-IV2.
// Tidemark serves the one that the metadata specifies. Otherwise, and before Kafka starts, the operator has to delete
// one of them.

// PauseFunc calls fn while a partition's appends and reads and all metadata changes are blocked. fn may replace the
// partition's log, so afterwards the partition must use the log, or the error, that [Manager.Log] returns. If the
// partition cannot be paused at the moment, a PauseFunc returns commitlog.ErrClosed, and a move that is in progress
// tries again later.
type PauseFunc func(tp kafka.TopicPartition, fn func(RecordDirectory) error) error

// RecordDirectory durably writes a partition's log directory to the cluster metadata. After an error, the metadata on
// disk may point to the old or the new directory.
type RecordDirectory func(directory kafka.UUID) error

// switchToFuture completes a future replica and makes it the partition's log.
func (m *Manager) switchToFuture(mv *move) error {
	var original *entry
	err := m.opts.Pause(mv.tp, func(record RecordDirectory) (err error) {
		m.moves.mu.Lock()
		defer m.moves.mu.Unlock()
		if original, err = m.originalOf(mv); err != nil {
			return err
		}
		if !original.replacing.TryLock() {
			return commitlog.ErrClosed // reopenOnDisk is replacing the original, so the move tries again later
		}
		defer original.replacing.Unlock()
		if err := m.completeFuture(mv, original); err != nil {
			return err
		}
		return m.swapDirectories(mv, original, record)
	})
	if err != nil {
		return err
	}
	from, to := original.dir, mv.future.dir
	m.removeLater(from, mv.tp, original.log.Dir(), m.removalDelay(from, m.settings().DeleteDelay))
	m.cleaner.Moved(mv.tp, from.path, to.path)
	m.opts.Logger.Info("partition moved", "partition", mv.tp.String(), "from", from.path, "to", to.path)
	// Errors need no handling here: either the directory goes offline, or the periodic checkpoint retries.
	_ = m.checkpointDirectory(to)
	_ = m.checkpointDirectory(from)
	return nil
}

// completeFuture makes the future replica durably identical to the original.
func (m *Manager) completeFuture(mv *move, original *entry) error {
	log := mv.future.log
	settings := m.settings()
	log.ConfigureProducers(settings.ProducerIDExpirationMs, settings.VerifyTransactions)
	err := log.CompleteFuture(original.log)
	if start, needsEntry := log.FlushedStart(); err == nil && (needsEntry || start > log.DurableStartOffset()) {
		// The target must have the log start offset before the switch, or deleted records could reappear after a crash.
		err = m.checkpointDirectory(mv.future.dir)
	}
	return err
}

// swapDirectories records the target log directory in the cluster metadata, and renames the two partition directories:
// the original gets a -delete name, and the future replica gets the partition's name. Both hold the same records, and
// after an error neither accepts appends, so the next startup may choose either.
//
// A crash can come between the two renames, so their order depends on the metadata:
//
//   - If the metadata points to the target, the original is renamed first. A crash then leaves only the future replica,
//     which both Kafka and Tidemark promote. The other order would leave two current replicas, with which Kafka refuses
//     to start.
//   - If the metadata could not be written, the future replica is renamed first, as in Kafka. The other order would
//     leave only a future replica, which a startup ignores unless the metadata points to it.
func (m *Manager) swapDirectories(mv *move, original *entry, record RecordDirectory) error {
	previousID := m.assign(mv.tp, kafka.ZeroUUID).Directory
	recorded := record(mv.future.dir.meta.DirectoryID) == nil
	_ = original.log.Abandon() // it never fails
	order := []*entry{original, mv.future}
	if !recorded {
		order = []*entry{mv.future, original}
	}
	newNames := map[*entry]string{original: dirName(mv.tp, m.opts.NewID(), layout.Deleted), mv.future: mv.tp.String()}
	originalRenamed := false
	for _, e := range order {
		if err := m.renameLog(e.log, e.dir, newNames[e]); err != nil {
			m.fail(e.dir, err)
			if e == mv.future {
				m.failSwitch(mv, original, originalRenamed)
			}
			return err
		}
		if e == original {
			originalRenamed = true
		}
	}
	m.serveFuture(mv)
	m.mu.Lock()
	defer m.mu.Unlock()
	if recorded {
		delete(m.misplaced, mv.tp)
	} else if _, known := m.misplaced[mv.tp]; !known {
		m.misplaced[mv.tp] = previousID // the metadata on disk may still have it
	}
	return nil
}

// failSwitch takes a partition offline after its target log directory has failed during the switch. The original stays
// on disk in case the target does not come back. If it already has its -delete name, it is therefore renamed to -stray,
// because a startup would remove it otherwise.
func (m *Manager) failSwitch(mv *move, original *entry, originalRenamed bool) {
	m.mu.Lock()
	m.unclean[original.dir] = mv.tp.String()
	m.abandoned[mv.tp] = original
	m.mu.Unlock()
	m.serveFuture(mv) // its directory is offline, so the partition now returns an *OfflineError
	if originalRenamed {
		deleted := foundDir{dir: original.dir, partitionDir: filepath.Base(original.log.Dir()), tp: mv.tp}
		if _, err := m.setReplacedStray(deleted, mv.future.log.Dir()); err != nil {
			m.fail(original.dir, err)
		}
	}
}

func (m *Manager) serveFuture(mv *move) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.putLog(mv.tp, mv.future)
	delete(m.futures, mv.tp)
}
