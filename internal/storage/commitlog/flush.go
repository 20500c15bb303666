package commitlog

import (
	"slices"
	"sync/atomic"

	"tidemark/internal/base/parallel"
	"tidemark/internal/storage/segment"
)

// Flush makes everything appended so far durable and moves the recovery point to the log end offset.
func (l *Log) Flush() error { return l.flushTo(l.EndOffset(), true) }

// FlushTo makes the log durable below an offset.
func (l *Log) FlushTo(offset int64) error { return l.flushTo(offset, false) }

// UnflushedActiveBytes estimates the bytes of the active segment above the recovery point.
func (l *Log) UnflushedActiveBytes() int64 {
	if l.UnflushedMessages() == 0 {
		return 0
	}
	return l.view.Load().active().UnflushedBytes()
}

// flushTo makes every batch below offset durable and, if includeActive is set, the active segment too. Appends
// continue in the meantime and are not covered.
func (l *Log) flushTo(offset int64, includeActive bool) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.closed() {
		return nil // Close has flushed the log, or it was abandoned
	}
	if offset <= l.RecoveryPoint() && !includeActive {
		return nil
	}
	if err := l.failure(); err != nil {
		return l.fail("flush "+l.name, err)
	}
	offset = min(offset, l.EndOffset()) // the log may have been truncated since the caller chose the offset
	segments := l.unflushed(offset, includeActive)
	defer release(segments)
	if err := l.flushSegments(segments); err != nil {
		return l.fail("flush "+l.name, err)
	}
	l.advanceRecoveryPoint(offset)
	return nil
}

// FlushAll flushes many logs with one call to sync, which must make all their files durable.
func FlushAll(logs []*Log, sync func() error) error {
	var segments []*segment.Segment
	ends := make([]int64, len(logs))
	defer func() { release(segments) }()
	for i, l := range logs {
		l.flushMu.Lock()
		defer l.flushMu.Unlock()
		if l.closed() {
			continue
		}
		if err := l.failure(); err != nil {
			return l.fail("flush "+l.name, err)
		}
		if err := l.epochs.Flush(); err != nil && !IsFull(err) {
			return l.fail("flush "+l.name, err)
		}
		ends[i] = l.EndOffset()
		segments = append(segments, l.unflushed(ends[i], true)...)
	}
	if err := segment.FlushTogether(segments, sync); err != nil {
		return err
	}
	for i, l := range logs {
		l.advanceRecoveryPoint(ends[i])
	}
	return nil
}

// flushLocked is like flushTo, but for a caller that holds mu. It cannot wait for a running flush, because flushMu
// comes before mu in the lock order.
func (l *Log) flushLocked(offset int64) error {
	segments := l.unflushed(offset, true)
	defer release(segments)
	if err := l.flushSegments(segments); err != nil {
		return err
	}
	l.advanceRecoveryPoint(offset)
	return nil
}

// flushFrom returns the offset at which the next flush begins.
func (l *Log) flushFrom() int64 { return min(l.RecoveryPoint(), l.groupCommit.synced.Load()) }

// unflushed acquires and returns the segments with unflushed batches below offset. It begins with the segment of the
// last flushed batch, whose indexes a group commit has left out. If includeActive is set, it includes the active
// segment even if that is empty.
func (l *Log) unflushed(offset int64, includeActive bool) []*segment.Segment {
	v := l.view.Load()
	var out []*segment.Segment
	for i := max(v.floor(l.flushFrom()-1), 0); i < len(v.segments); i++ {
		s := v.segments[i]
		last := i == len(v.segments)-1
		if s.BaseOffset() >= offset && !(includeActive && last) {
			break
		}
		if s.Acquire() { // a deleted segment needs no flush
			out = append(out, s)
		}
	}
	return out
}

// flushSegments makes consecutive segments durable. It writes the leader epochs first, because recovery does not look
// for epochs in batches below the recovery point.
func (l *Log) flushSegments(segments []*segment.Segment) error {
	return l.flushSegmentsWith(segments, (*segment.Segment).Flush)
}

func (l *Log) flushSegmentsWith(segments []*segment.Segment, flush func(*segment.Segment) error) error {
	l.o.Metrics.Flushes.Add(1)
	if flushed := l.o.Metrics.Flushed; flushed != nil {
		began := l.o.Clock()
		defer func() { flushed(l.o.Clock().Sub(began)) }()
	}
	if err := l.epochs.Flush(); err != nil && !IsFull(err) {
		return err
	}
	var err error
	if len(segments) >= l.o.SyncAllMinFiles && l.o.SyncAll != nil {
		err = segment.FlushTogether(segments, l.o.SyncAll)
	} else {
		err = parallel.For(l.o.ParallelSyncs, len(segments), func(i int) error { return flush(segments[i]) })
	}
	if err != nil {
		return err
	}
	// A segment that was created since the last flush also needs its name in the directory to be durable.
	from := l.flushFrom()
	if slices.ContainsFunc(segments, func(s *segment.Segment) bool { return s.BaseOffset() >= from }) {
		return l.o.FS.SyncDir(l.Dir())
	}
	return nil
}

// parallelSyncs limits concurrent syncs. Running several at once lets a journaling file system share one commit.
const parallelSyncs = 8

// advanceRecoveryPoint moves the recovery point up to offset, or to the log end if a truncation has lowered that. If
// the leader epochs are not on disk, the recovery point stays, so that recovery can still find them in the batches.
func (l *Log) advanceRecoveryPoint(offset int64) {
	offset = min(offset, l.EndOffset())
	if !l.epochs.Dirty() && l.view.Load().restoringBelow == 0 {
		raiseOffset(&l.recoveryPoint, offset)
	}
	raiseOffset(&l.groupCommit.synced, offset)
}

func raiseOffset(offset *atomic.Int64, to int64) {
	for {
		if old := offset.Load(); to <= old || offset.CompareAndSwap(old, to) {
			return
		}
	}
}
