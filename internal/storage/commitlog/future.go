package commitlog

import (
	"errors"
	"fmt"
	"math"

	"tidemark/internal/storage/format/checkpoint"
)

// A future log (Kafka's future replica) copies another log of this process in order to replace it in another log
// directory. It gets the same segments with the same bytes. Only one goroutine may fill a future log, and the original
// must not be compacted in the meantime.

// CopyFrom appends the next batches of original, about maxBytes and at least one batch, and follows its log start
// offset and its truncations. It returns the number of bytes. Every checksum is verified, so corruption in the original
// gives ErrCorruptMessage.
func (l *Log) CopyFrom(original *Log, maxBytes int) (int, error) {
	for {
		v, start, truncatedTo := original.stateToCopy()
		err := l.alignFuture(original, v, start, truncatedTo)
		if errors.Is(err, errGone) && original.outdated(v, err) {
			continue
		}
		if err != nil {
			return 0, closedError(err)
		}
		batches, base, err := original.readToCopy(v, l.EndOffset(), maxBytes)
		if original.outdated(v, err) {
			continue
		}
		if err != nil {
			return 0, closedError(err)
		}
		n, err := l.appendCopied(v, base, batches)
		if err == nil && n == 0 && l.EndOffset() != v.end {
			err = fmt.Errorf("%w: %s has no batch from offset %d to its end", ErrCorruptMessage, l.name, l.EndOffset())
		}
		if err != nil {
			return 0, err
		}
		return n, l.followStart(start)
	}
}

// alignFuture truncates a future log as needed, so that copying from the original's segments in v can resume at its
// end. start and truncatedTo come from stateToCopy.
func (l *Log) alignFuture(original *Log, v *logView, start, truncatedTo int64) error {
	if cfg := l.Config(); cfg.RemoteStorageEnable != original.Tiered() {
		cfg.RemoteStorageEnable = !cfg.RemoteStorageEnable
		l.UpdateConfig(cfg)
	}
	if truncatedTo < l.EndOffset() {
		if err := l.TruncateTo(truncatedTo); err != nil {
			return err
		}
	}
	base := v.segments[max(v.floor(start), 0)].BaseOffset()
	if base <= l.EndOffset() {
		return nil
	}
	// The original has deleted the segments that the future log needs next, so the copy starts over at base.
	if base <= start || !l.Tiered() {
		return l.TruncateFully(base)
	}
	// A transaction that began in remote storage may be aborted in a local segment, whose index needs its first offset.
	snapshot, err := original.snapshotBefore(v, 0)
	if err != nil {
		return err
	}
	return l.continueAfter(remotePart{start, base, checkpoint.EpochsIn(original.Epochs(), start, base), snapshot})
}

// stateToCopy atomically returns the segment list, the log start offset, and the lowest truncation offset since the
// last call.
func (l *Log) stateToCopy() (v *logView, start, truncatedTo int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	truncatedTo = l.writer.truncatedForFuture
	l.writer.truncatedForFuture = math.MaxInt64
	return l.view.Load(), l.StartOffset(), truncatedTo
}

// readToCopy returns batches and the base offset of their segment, or of the active segment if no batch is left.
func (r *Reader) readToCopy(v *logView, offset int64, maxBytes int) (batches []byte, base int64, err error) {
	slice, err := r.readView(v, offset, ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: v.end})
	defer r.afterRead()
	defer slice.Release()
	if err != nil || slice.SizeBytes == 0 {
		return nil, v.active().BaseOffset(), err
	}
	batches, err = slice.Bytes()
	return batches, slice.SegmentBase, err
}

// appendCopied stores the complete batches in a segment that begins at base. It flushes rolled segments before it
// returns, so that no background task uses the directory while it is being renamed.
func (l *Log) appendCopied(original *logView, base int64, batches []byte) (n int, err error) {
	err = l.lockForAppend()
	defer func() {
		tasks := l.writer.afterUnlock
		l.writer.afterUnlock = nil
		l.mu.Unlock()
		for _, task := range tasks {
			task()
		}
	}()
	if err != nil {
		return 0, err
	}
	if base > l.ActiveBaseOffset() && base >= l.EndOffset() {
		if err := l.rollAsOriginal(original, base); err != nil {
			return 0, l.failUnlessFull("roll "+l.name, err)
		}
	}
	unlimited := l.Config() // the limits may have been higher when the original was written
	unlimited.SegmentBytes = math.MaxInt32
	unlimited.SegmentMs = math.MaxInt64
	unlimited.MaxCompactionLagMs = math.MaxInt64
	for {
		w, err := l.checkFetched(nextWrite(batches[n:], false), math.MaxInt32)
		if err != nil || len(w.bytes) == 0 {
			return n, err
		}
		if err := l.storeFetched(&w, &unlimited); err != nil {
			return n, err
		}
		n += len(w.bytes)
	}
}

// rollAsOriginal starts a segment at base. The finished segment gets the modification time of its original, which
// retention uses for records without timestamps. The caller holds mu.
func (l *Log) rollAsOriginal(original *logView, base int64) error {
	finished := l.view.Load().active()
	l.writer.producers.Expire(l.ExpiryTime(l.o.Clock()).UnixMilli())
	if err := l.roll(base); err != nil {
		return err
	}
	l.publish(func(v *logView) { v.end = base }) // compaction or corruption may have left a gap
	if i := original.floor(base - 1); i >= 0 && original.segments[i].Acquire() {
		defer original.segments[i].Release()
		if modified, err := original.segments[i].LastModified(); err == nil {
			return finished.SetLastModified(modified)
		}
	}
	return nil
}

// followStart deletes from a future log what was deleted from its original.
func (l *Log) followStart(start int64) error {
	l.UpdateHighWatermark(l.EndOffset())
	if start <= l.StartOffset() || start > l.EndOffset() {
		return nil
	}
	if err := l.SetStartOffset(start); err != nil {
		return err
	}
	_, err := l.deleteAllExpired(BelowStart, l.o.Clock())
	return err
}

// CompleteFuture copies the rest of original and makes the future log durable. The caller must have stopped appends to
// original. It also copies the state that the batches do not contain: leader epochs without records, and producers
// whose records were deleted.
func (l *Log) CompleteFuture(original *Log) error {
	for {
		n, err := l.CopyFrom(original, 1<<20)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
	}
	if err := l.adoptState(original); err != nil {
		return err
	}
	if err := l.epochs.Flush(); err != nil {
		return l.failUnlessFull("write leader epochs of "+l.name, err)
	}
	if err := l.Flush(); err != nil {
		return err
	}
	if err := l.adoptManifest(original); err != nil {
		return err
	}
	if err := l.o.FS.SyncDir(l.Dir()); err != nil {
		return l.fail("flush "+l.name, err)
	}
	return l.FlushStart()
}

// adoptState copies the in-memory state of original. No other function locks two logs, so the lock order does not
// matter.
func (l *Log) adoptState(original *Log) error {
	original.mu.Lock()
	defer original.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := errors.Join(original.writable(), l.writable()); err != nil {
		return err
	}
	if l.EndOffset() != original.EndOffset() {
		return fmt.Errorf("%s grew while its future replica was being completed", l.name)
	}
	l.setConfig(original.config())
	l.highWatermark.Store(original.highWatermark.Load())
	l.unlistedGaps.Store(original.unlistedGaps.Load())
	l.setRole(original.role()) // retention may run before the replica has attached this log
	l.writer.truncatedTo = original.writer.truncatedTo
	if len(original.undecided()) == 0 { // otherwise only the future log has seen every marker
		l.writer.producers.Adopt(original.writer.producers)
	}
	l.refreshFirstUnstable()
	l.epochs.Clear()
	for _, e := range original.epochs.Entries() {
		if _, err := l.epochs.Note(e.Epoch, e.StartOffset); err != nil {
			return err
		}
	}
	return nil
}
