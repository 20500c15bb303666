package commitlog

import "tidemark/record"

// AssignEpoch notes that this log's leader has a new epoch from the log end offset on, and makes that durable. It is
// called on becoming leader, whether or not anything is appended then.
func (l *Log) AssignEpoch(epoch int32) error {
	changed, err := l.noteEpoch(epoch)
	if err != nil || !changed {
		return err
	}
	return l.flushEpochsUnlocked("assign leader epoch in ")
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
	return changed, nil
}

// flushEpochsAside writes the leader epochs while appends go on.
func (l *Log) flushEpochsUnlocked(what string) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.closed.Load() {
		return nil
	}
	err := l.epochs.Flush()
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

// LatestEpoch is the newest leader epoch known; false when none is.
func (l *Log) LatestEpoch() (int32, bool) {
	e, ok := l.epochs.Latest()
	return e.Epoch, ok
}

// StartEpoch is the leader epoch that ListOffsets gives beside the log start offset: the oldest one known, unless it
// began later than that; -1 then.
func (l *Log) StartEpoch() int32 {
	if e, ok := l.epochs.Earliest(); ok && e.StartOffset <= l.StartOffset() {
		return e.Epoch
	}
	return -1
}

// EpochEnd answers OffsetForLeaderEpoch: the largest leader epoch known that is not above epoch, and the offset at
// which the next one began, or the log end offset for the newest. (-1, -1): not known.
func (l *Log) EpochEnd(epoch int32) (int32, int64) {
	return l.epochs.EndOffsetFor(epoch, l.EndOffset())
}

// noteEpochs enters the leader epochs of the batches into the epoch cache. A batch of an old magic has none: the
// cache is emptied then, as it could not tell where such data ends.
func (l *Log) noteEpochs(w *write) error {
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
			continue // a copy of a log that never had a leader; leaders write theirs
		}
		if h.Magic >= 2 {
			if _, err := l.epochs.Assign(h.LeaderEpoch, h.BaseOffset); err != nil {
				l.writer.epochsPending = true
				return err
			}
			continue
		}
		if _, ok := l.epochs.Latest(); ok {
			l.o.Logger.Warn("forget leader epochs: a batch of an old format was appended", "magic", h.Magic)
			l.epochs.Clear()
			if err := l.epochs.Flush(); err != nil {
				l.writer.epochsPending = true
				return err
			}
		}
	}
	return nil
}

// flushEpochs writes the leader epochs, if need be. A full disk puts it off to the next append: the file is behind the
// log then, which a recovery makes up for. The caller holds mu.
func (l *Log) flushEpochs() error {
	err := l.epochs.Flush()
	l.writer.epochsPending = err != nil
	if IsFull(err) {
		l.o.Logger.Warn("leader epochs are written later", "error", err)
		return nil
	}
	return err
}
