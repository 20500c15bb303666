package commitlog

import "fmt"

// Close ends the indexes, writes a producer snapshot at the log end offset and makes everything durable: what a clean
// stop leaves. When it returns an error, the log directory must not be marked as closed in good order.
func (l *Log) Close() error { return l.close(true) }

// CloseUnsynced is Close for a caller that makes everything durable itself, by a sync of the whole file system, before
// it marks the log directory.
func (l *Log) CloseUnsynced() error { return l.close(false) }

func (l *Log) close(durable bool) error {
	l.lockAll()
	defer l.unlockAll()
	if l.closed.Load() {
		return ErrClosed
	}
	err := l.writable()
	if err == nil {
		if err = l.finish(durable); IsFull(err) {
			err = fmt.Errorf("close log %s: %w", l.name, err) // the next opening recovers it
		} else if err != nil {
			err = l.fail("close log "+l.name, err)
		}
	}
	l.sealAndRelease(l.writer.pending, err == nil)
	l.writer.pending = nil
	l.closed.Store(true)
	l.releaseAll()
	return err
}

func (l *Log) finish(durable bool) error {
	if err := l.rollIfDamagedLocked(); err != nil && !IsFull(err) {
		return err
	}
	if _, _, err := l.writer.producers.Snapshot(durable); err != nil {
		return err
	}
	if err := l.epochs.Flush(); err != nil {
		return err
	}
	if err := l.view.Load().active().Finish(); err != nil || !durable {
		return err
	}
	segments := l.unflushed(l.EndOffset(), true)
	defer release(segments)
	if err := l.flushSegments(withPending(segments, l.writer.pending)); err != nil {
		return err
	}
	if err := l.syncSnapshots(l.writer.pending); err != nil {
		return err
	}
	l.advanceRecoveryPoint(l.EndOffset())
	return l.o.FS.SyncDir(l.Dir())
}

// Abandon closes the log without leaving it in good order, as a crash would: the next opening must recover it.
func (l *Log) Abandon() error {
	l.lockAll()
	defer l.unlockAll()
	if l.closed.CompareAndSwap(false, true) {
		l.releaseAll()
	}
	return nil
}

// releaseAll drops the references of the view; files close when the last reader is done.
func (l *Log) releaseAll() {
	l.sealAndRelease(l.writer.pending, false)
	l.writer.pending = nil
	for _, one := range l.deleting.toRename {
		one.segment.Release()
	}
	l.deleting.toRename = nil
	release(l.view.Load().segments)
}
