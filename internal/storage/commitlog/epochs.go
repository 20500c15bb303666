package commitlog

import (
	"tidemark/internal/base/parallel"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
)

// AssignEpoch durably records that a new leader epoch starts at the log end offset. Call it on becoming leader, even if
// no append follows.
func (l *Log) AssignEpoch(epoch int32) error {
	changed, err := l.noteEpoch(epoch)
	if err != nil || !changed {
		return err
	}
	return l.lockAndFlushEpochs("assign leader epoch in ")
}

// NoteEpoch is like [Log.AssignEpoch], but leaves the write to [Log.FlushEpochs] or to the next append, flush or Close.
// A crash before then loses only an epoch without records, which Open would drop anyway.
func (l *Log) NoteEpoch(epoch int32) error {
	_, err := l.noteEpoch(epoch)
	return err
}

// DropEmptyEpoch removes the latest leader epoch if it has no records. Call it on becoming a follower: the leader does
// not know that epoch and would ask for the same truncation. The write is deferred, as in [Log.NoteEpoch].
//
// The epoch is kept unless an earlier one has records, because a leader does not check a log without epochs for
// divergence. This applies to empty logs and to logs in message format v0 or v1.
func (l *Log) DropEmptyEpoch() {
	l.mu.Lock()
	defer l.unlock()
	first, _ := l.epochs.Earliest()
	end := l.EndOffset()
	if l.writable() != nil || max(l.StartOffset(), first.StartOffset) >= end {
		return
	}
	if l.epochs.TruncateFromEnd(end) {
		l.writer.epochsPending = true
	}
}

// FlushEpochs makes the leader epochs durable. If the disk is full, it leaves that to the next append.
func (l *Log) FlushEpochs() error { return l.lockAndFlushEpochs("write leader epochs of ") }

// EpochsPending reports whether the leader epochs have changes that are not on disk.
func (l *Log) EpochsPending() bool { return l.epochs.Dirty() }

// FlushEpochsTogether is like [Log.FlushEpochs] for many logs, but calls sync only twice in total. sync must make all
// their files durable, and is called with no log locked.
//
// The first sync makes the temporary files durable, and the second one their renames.
func FlushEpochsTogether(logs []*Log, sync func() error) error {
	staged := make([]*checkpoint.StagedEpochs, len(logs))
	stage := func(i int) (err error) {
		staged[i], err = logs[i].epochs.Stage()
		return err
	}
	install := func(i int) error {
		if staged[i] == nil {
			return nil
		}
		return staged[i].Install()
	}
	for _, step := range []func(int) error{stage, install} {
		// A rename frees the old file, which waits for the disk on some file systems.
		err := parallel.For(parallelSyncs, len(logs), func(i int) error {
			l := logs[i]
			l.flushMu.Lock()
			defer l.flushMu.Unlock()
			if l.closed() {
				staged[i] = nil
				return nil
			}
			return l.finishEpochsWrite("write leader epochs of ", step(i))
		})
		if err == nil {
			err = sync()
		}
		if err != nil {
			return err
		}
	}
	for _, s := range staged {
		if s != nil {
			s.Confirm()
		}
	}
	return nil
}

// trimEpochs drops the epochs outside a log that is being opened, usually just a last epoch without records. It defers
// the write if it can, because a new epoch often begins soon and one write then covers both changes.
func (l *Log) trimEpochs(checkpointedStart int64) error {
	canWait := (l.o.Clean || l.o.SyncFollows) && !l.epochs.Dirty()
	trimmedEnd := l.epochs.TruncateFromEnd(l.EndOffset())
	start := checkpointedStart
	if l.o.Kind.InCluster() || l.o.FindHoles || l.o.Config.MayHaveBeenTiered() {
		start = l.StartOffset() // otherwise the next startup would treat deleted records as lost or remote
	}
	trimmedStart := l.epochs.TruncateFromStart(start)
	if canWait && !trimmedStart {
		l.writer.epochsPending = trimmedEnd
		return nil
	}
	return l.epochs.Flush()
}

func (l *Log) noteEpoch(epoch int32) (changed bool, err error) {
	l.mu.Lock()
	defer l.unlock()
	if err := l.writable(); err != nil {
		return false, err
	}
	changed, err = l.epochs.Note(epoch, l.EndOffset())
	if err != nil {
		return changed, l.fail("assign leader epoch in "+l.name, err)
	}
	l.writer.epochsPending = l.writer.epochsPending || changed
	return changed, nil
}

// lockAndFlushEpochs writes the leader epochs without holding mu, so that appends continue.
func (l *Log) lockAndFlushEpochs(what string) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.flushEpochs(what)
}

// flushEpochs writes the leader epochs if they have changed. If the disk is full, the next append tries again. The
// caller holds flushMu or renameMu, which keeps the log from being closed, and must not hold mu.
func (l *Log) flushEpochs(what string) error {
	if l.closed() {
		return nil
	}
	return l.finishEpochsWrite(what, l.epochs.Flush())
}

// finishEpochsWrite handles the result of a write of the leader epochs. The caller does not hold mu.
func (l *Log) finishEpochsWrite(what string, err error) error {
	if IsFull(err) {
		l.mu.Lock()
		l.writer.epochsPending = true
		l.mu.Unlock()
		return nil
	}
	if err != nil {
		return l.fail(what+l.name, err)
	}
	return nil
}

// LatestEpoch returns the newest leader epoch, or false if none is known.
func (l *Log) LatestEpoch() (int32, bool) {
	e, ok := l.epochs.Latest()
	return e.Epoch, ok
}

// Epochs returns the leader epochs, oldest first. They reach back to the log start offset unless they were lost; see
// [Log.ExtendEpochs]. The slice must not be modified.
func (l *Log) Epochs() []checkpoint.EpochEntry { return l.epochs.Entries() }

// EpochAt returns the leader epoch of an offset, or -1 if it lies before all known epochs.
func (l *Log) EpochAt(offset int64) int32 { return checkpoint.EpochAt(l.Epochs(), offset) }

// StartEpoch returns the leader epoch that ListOffsets reports with the log start offset: the oldest known epoch, or -1
// if that epoch began later.
func (l *Log) StartEpoch() int32 {
	if e, ok := l.epochs.Earliest(); ok && e.StartOffset <= l.StartOffset() {
		return e.Epoch
	}
	return -1
}

// EpochEnd implements OffsetForLeaderEpoch. It returns the largest known epoch that is at most epoch, and the offset at
// which the next epoch began. The newest epoch ends at the log end offset. For an unknown epoch it returns (-1, -1).
func (l *Log) EpochEnd(epoch int32) (int32, int64) {
	return l.epochs.EndOffsetFor(epoch, l.EndOffset())
}

// noteEpochs adds the leader epochs of the batches to the epoch cache. A batch of magic 0 or 1 has no epoch and clears
// the cache, because the cache could not say where such data ends.
func (l *Log) noteEpochs(w *pendingWrite) error {
	if l.writer.epochsPending {
		if err := l.epochs.Flush(); err != nil {
			return err
		}
		l.writer.epochsPending = false
	}
	for rest := w.bytes; len(rest) > 0; {
		h, _, more, err := record.NextEntry(rest)
		if err != nil {
			return err
		}
		rest = more
		if h.Magic >= 2 && h.LeaderEpoch < 0 {
			continue // copied from a log that never had a leader; a leader always writes its epoch
		}
		if h.Magic >= 2 {
			if _, err := l.epochs.Assign(h.LeaderEpoch, h.BaseOffset); err != nil {
				l.writer.epochsPending = true
				return err
			}
			continue
		}
		if _, ok := l.epochs.Latest(); ok {
			l.o.Logger.Warn("leader epochs cleared because a batch in an old format was appended", "magic", h.Magic)
			l.epochs.Clear()
			if err := l.epochs.Flush(); err != nil {
				l.writer.epochsPending = true
				return err
			}
		}
	}
	return nil
}
