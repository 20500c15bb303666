package logdir

import (
	"errors"
	"fmt"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
)

// Resync is a new copy of the leader's log that will replace a follower's log in the same log directory. Until it is
// complete, it has a -delete name, so both Tidemark and Kafka remove it after a crash. Only one goroutine may use it.
type Resync struct {
	m        *Manager
	tp       kafka.TopicPartition
	topicID  kafka.UUID
	original *entry
	log      *commitlog.Log
	written  int64 // bytes
	renamed  bool  // Install has made it a future replica
}

// BeginResync creates an empty copy that begins at start. The caller must call [Resync.Discard] in the end.
//
// Errors: commitlog.ErrDiskFull, those of [Manager.Log], and I/O errors.
func (m *Manager) BeginResync(tp kafka.TopicPartition, topicID kafka.UUID, start int64) (*Resync, error) {
	original, _, err := m.logAndFuture(tp)
	if err != nil {
		return nil, err
	}
	if original.memory != nil {
		return nil, commitlog.ErrDiskFull
	}
	if err := original.log.Space().CheckForCopy(1, 0); err != nil {
		return nil, err
	}
	r := &Resync{m: m, tp: tp, topicID: topicID, original: original}
	o := r.options(dirName(tp, m.opts.NewID(), layout.Deleted))
	o.Save, o.Retract = nil, nil  // the checkpoints describe the original
	o.After, o.Changed = nil, nil // the copy has no readers
	if err := m.opts.FS.MkdirAll(o.Dir, 0o755); err != nil {
		return nil, err
	}
	if r.log, err = commitlog.Open(o); err != nil {
		m.removeLater(original.dir, tp, o.Dir, 0)
		return nil, err
	}
	if err := r.log.TruncateFully(start); err != nil {
		r.Discard()
		return nil, err
	}
	return r, nil
}

// options returns the options for a log to which the checkpoints that were read at startup do not apply.
func (r *Resync) options(partitionDir string) commitlog.Options {
	d := r.original.dir
	o := r.m.logOptions(foundDir{dir: d, partitionDir: partitionDir, tp: r.tp, state: layout.Deleted}, d.whole,
		Assignment{Assigned: true, TopicID: r.topicID, Config: r.original.log.Config()})
	o.Clean = true
	return o
}

// Log returns the copy, which only Append may change.
func (r *Resync) Log() *commitlog.Log { return r.log }

// Append stores a response of the leader.
//
// Errors: commitlog.ErrDiskFull and those of commitlog.Log.Replicate.
func (r *Resync) Append(batches []byte, epoch int32, leaderStart, highWatermark int64) error {
	if err := r.original.log.Space().CheckForCopy(int64(len(batches)), r.written); err != nil {
		return err
	}
	r.written += int64(len(batches))
	err := r.log.Replicate(batches, epoch, leaderStart)
	r.log.UpdateHighWatermark(max(min(highWatermark, r.log.EndOffset()), r.log.StartOffset()))
	return err
}

// Discard removes the copy, unless it was installed.
func (r *Resync) Discard() {
	if !r.renamed {
		_ = r.log.Abandon() // it never fails
		r.m.removeLater(r.original.dir, r.tp, r.log.Dir(), 0)
	}
}

// Install makes the copy durable, and then the partition's log. The original is kept like a deleted partition, and a
// move to another log directory starts over. pause must call its argument while nothing uses the partition.
//
// Errors: commitlog.ErrClosed if the original was moved or deleted, those of pause, and I/O errors.
func (r *Resync) Install(pause func(replace func() (*commitlog.Log, error)) error) error {
	if err := r.log.Close(); err != nil {
		return err
	}
	defer r.m.cleaner.Pause(r.tp)()
	if err := pause(r.replace); err != nil {
		return err
	}
	r.m.saveOffsets(r.original.dir)
	return nil
}

func (r *Resync) replace() (*commitlog.Log, error) {
	m, d := r.m, r.original.dir
	m.moves.mu.Lock()
	defer m.moves.mu.Unlock()
	current, future, err := m.logAndFuture(r.tp)
	if err != nil || current != r.original {
		return nil, errors.Join(commitlog.ErrClosed, err)
	}
	if err := m.cleaner.EditCheckpoint(d.path, func(all checkpoint.Offsets) { delete(all, r.tp) }); err != nil {
		return nil, err
	}
	if err := m.dropFuture(r.tp); err != nil {
		return nil, err
	}
	log, err := r.exchange()
	if err != nil {
		err = fmt.Errorf("replace the log of %s: %w", r.tp, err)
		m.fail(d, err)
		return nil, err
	}
	next := &entry{log: log, dir: d, whole: d.whole, created: true}
	m.mu.Lock()
	m.logs[r.tp] = next
	m.mu.Unlock()
	m.cleaner.Forget(d.path, r.tp)
	if future != nil && future.dir != d {
		if err := m.beginMove(r.tp, next, future.dir); err != nil {
			m.opts.Logger.Error("move of a partition cancelled; repeat the reassignment", "partition", r.tp.String(),
				"to", future.dir.path, "error", err)
		}
	}
	return log, nil
}

// exchange renames the directories and opens the copy. The copy first becomes a future replica, which both Tidemark and
// Kafka promote if a crash leaves it without the original.
func (r *Resync) exchange() (*commitlog.Log, error) {
	m, d := r.m, r.original.dir
	r.renamed = true
	if err := m.renameLog(r.log, d, dirName(r.tp, m.opts.NewID(), layout.Future)); err != nil {
		return nil, err
	}
	if err := m.discard(r.tp, r.original); err != nil {
		return nil, err
	}
	if err := m.syncRenamed(d); err != nil {
		return nil, err
	}
	if err := m.renameLog(r.log, d, r.tp.String()); err != nil {
		return nil, err
	}
	o := r.options(r.tp.String())
	o.RecoveryPoint, o.StartOffset = r.log.EndOffset(), r.log.StartOffset()
	return commitlog.Open(o)
}
