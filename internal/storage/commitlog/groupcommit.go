package commitlog

import (
	"math"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/segment"
)

// With Options.FlushSlots, an append that reaches flush.messages only makes a flush due. The caller acknowledges
// records up to [Log.AckLimit] and calls [Log.FlushIfDue], whose sync covers all appends so far (group commit).

// groupCommit tracks the flushes that flush.messages requires. Only a truncation lowers its offsets.
type groupCommit struct {
	// mu keeps the log from being truncated or closed during FlushIfDue. It is separate from flushMu, which compaction
	// holds while it renames segments.
	mu locks.Mutex
	// synced is the offset below which the batches are durable. The recovery point cannot serve for that: it rises
	// with the log start offset, and it stays behind while a full disk has no room for the leader epochs.
	synced atomic.Int64
	// required is the log end offset after the last append that reached flush.messages. That append waits for its
	// flush even if the config is raised in the meantime.
	required atomic.Int64
}

// AckLimit returns the offset below which flush.messages allows records to be acknowledged and shown to consumers. That
// is the log end offset, unless a flush is outstanding. flushDue reports whether [Log.FlushIfDue] would raise the
// limit, so it is false for a failed or closed log.
//
// For example, with flush.messages=3 and a log that is synced up to offset 10, the limit follows the log end to 11 and
// 12. The append that moves the end to 13 makes a flush due, and the limit is then 10 until that flush has finished.
func (l *Log) AckLimit() (limit int64, flushDue bool) {
	end := l.EndOffset() // read first, because an append sets required before it moves the end
	synced := l.groupCommit.synced.Load()
	if l.o.FlushSlots == nil || synced >= end {
		return end, false
	}
	if synced >= l.groupCommit.required.Load() && end-synced < l.config().FlushMessages {
		return end, false // no append waits for a flush, and too few records are unsynced to need one
	}
	return synced, l.writable() == nil
}

// DefersFlushes reports whether an append may end above [Log.AckLimit].
func (l *Log) DefersFlushes() bool {
	return l.o.FlushSlots != nil &&
		(l.config().FlushMessages != math.MaxInt64 || l.groupCommit.synced.Load() < l.groupCommit.required.Load())
}

// requireFlush makes a flush due if an append up to end reaches flush.messages. A value that was raised since the
// append began does not count yet, because the log may still be listed as synced. The caller holds mu.
func (l *Log) requireFlush(end int64) {
	messages := l.config().FlushMessages
	if began := l.writer.retractedFor; began != nil {
		messages = min(messages, began.FlushMessages)
	}
	if end-max(l.groupCommit.synced.Load(), l.groupCommit.required.Load()) >= messages {
		l.groupCommit.required.Store(end)
	}
}

// FlushIfDue makes all batches durable if flush.messages requires it. Appends and reads continue in the meantime. Any
// I/O error fails the log, even a full disk, because the kernel may have dropped the pages that it could not write.
func (l *Log) FlushIfDue() error {
	if limit, _ := l.AckLimit(); l.o.FlushSlots == nil || limit >= l.EndOffset() {
		return nil
	}
	l.o.FlushSlots <- struct{}{}
	defer func() { <-l.o.FlushSlots }()
	l.groupCommit.mu.Lock()
	defer l.groupCommit.mu.Unlock()

	l.mu.Lock() // waits for an unfinished append
	v := l.view.Load()
	err := l.writable()
	_, due := l.AckLimit()
	l.mu.Unlock()
	if err != nil || !due {
		return err
	}
	return l.flushBatches(v)
}

// flushBeforeRoll completes a due flush, so that a power loss cannot leave a gap before the new segment. The caller
// holds mu.
func (l *Log) flushBeforeRoll() error {
	if _, due := l.AckLimit(); !due {
		return nil
	}
	return l.flushBatches(l.view.Load())
}

// flushBatches flushes the log up to the end of v, except for the offset and time index of the active segment.
func (l *Log) flushBatches(v *logView) error {
	segments := l.unflushed(v.end, true)
	defer release(segments)
	err := l.flushSegmentsWith(segments, func(s *segment.Segment) error {
		if s == v.active() {
			return s.FlushBatches()
		}
		return s.Flush()
	})
	if err != nil {
		return l.fail("flush "+l.name, err)
	}
	l.advanceRecoveryPoint(v.end)
	return nil
}

// truncate must be called before a truncation to offset, under [Log.lockAll].
func (c *groupCommit) truncate(offset int64) {
	c.synced.Store(min(c.synced.Load(), offset))
	c.required.Store(min(c.required.Load(), offset))
}
