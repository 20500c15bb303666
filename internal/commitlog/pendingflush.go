package commitlog

import (
	"cmp"
	"slices"

	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
)

// rolled is what a roll leaves to be made durable in the background. The old segment may lie below the recovery point,
// but its end was written since.
type pendingFlush struct {
	segment     *segment.Segment // that was ended
	next        int64            // base offset of the one behind it
	snapshot    int64            // offset of the producer snapshot
	hasSnapshot bool             // there is one
}

// rolledAtOnce is how many rolls are made durable together: flushes of another kind wait as long.
const maxPerFlush = 1024

// flushLater has the background make a roll durable, together with those that wait already: one task for a log, however
// many rolls there are. The caller holds mu.
func (l *Log) flushLater(r pendingFlush) {
	if !r.segment.Acquire() {
		return // it is gone, and with it what there was to flush
	}
	l.writer.pending = append(l.writer.pending, r)
	if !l.writer.flushing {
		l.writer.flushing = true
		l.afterUnlock(l.flushPending)
	}
}

// flushRolled makes the rolls durable that wait, and seals their segments.
func (l *Log) flushPending() {
	for work := l.takePending(maxPerFlush); len(work) > 0; work = l.takePending(maxPerFlush) {
		err := l.flushWork(work)
		if err != nil {
			l.o.Logger.Warn("flush after a roll", "error", err)
		}
		l.sealAndRelease(work, err == nil)
	}
}

// takeRolled takes the oldest rolls that wait; none ends the background's task.
func (l *Log) takePending(most int) []pendingFlush {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.writer.pending), most)
	work := l.writer.pending[:n:n]
	if l.writer.pending = l.writer.pending[n:]; n == 0 {
		l.writer.pending, l.writer.flushing = nil, false
	}
	return work
}

// flushWork makes rolls durable and moves the recovery point to the base of the segment behind the last one.
func (l *Log) flushWork(work []pendingFlush) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.closed.Load() {
		return nil // the folder may have another name by now, or be gone
	}
	if f := l.failure.Load(); f != nil {
		return l.fail("flush "+l.name, f.err)
	}
	next := work[len(work)-1].next
	segments := l.unflushed(next, false)
	defer release(segments)
	err := l.flushSegments(withPending(segments, work))
	if err == nil {
		err = l.syncSnapshots(work)
	}
	if err != nil {
		return l.fail("flush "+l.name, err)
	}
	l.advanceRecoveryPoint(next)
	return nil
}

// withRolled adds the segments of rolls to a list that is in order, each once.
func withPending(segments []*segment.Segment, work []pendingFlush) []*segment.Segment {
	all := slices.Clone(segments)
	for _, r := range work {
		all = append(all, r.segment)
	}
	slices.SortStableFunc(all, func(a, b *segment.Segment) int { return cmp.Compare(a.BaseOffset(), b.BaseOffset()) })
	return slices.Compact(all)
}

// syncSnapshots makes the producer snapshots of rolls durable.
func (l *Log) syncSnapshots(work []pendingFlush) error {
	var offsets []int64
	for _, r := range work {
		if r.hasSnapshot {
			offsets = append(offsets, r.snapshot)
		}
	}
	if len(offsets) >= l.o.SyncAllMinFiles && l.o.SyncAll != nil {
		return l.o.SyncAll()
	}
	return inParallel(parallelSyncs, len(offsets), func(i int) error {
		return producerstate.SyncSnapshot(l.o.FS, l.Dir(), offsets[i])
	})
}

// sealRolled seals the segments of rolls, if all is well with them, and lets go of them.
func (l *Log) sealAndRelease(work []pendingFlush, durable bool) {
	for _, r := range work {
		if durable {
			l.seal(r.segment)
		}
		r.segment.Release()
	}
}
