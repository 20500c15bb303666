package commitlog

import (
	"math"
	"sync/atomic"
	"time"
)

// flushTimer implements flush.ms. An append starts it, so a log without unflushed records causes no wakeups.
type flushTimer struct {
	// dueMs is the time of the earliest scheduled flush, or 0 if there is none.
	dueMs atomic.Int64
}

// longestFlushMs is the largest flush.ms that a time.Duration can hold. A larger one, such as the default, means never.
const longestFlushMs = int64(math.MaxInt64 / time.Millisecond)

// scheduleFlush makes sure that the records appended so far are flushed after at most flush.ms.
func (l *Log) scheduleFlush() {
	delayMs := l.config().FlushMs
	if delayMs > longestFlushMs || l.o.Timer == nil || !l.needsFlush() {
		return
	}
	dueMs := l.now() + delayMs
	if !l.flushTimer.advance(dueMs) {
		return
	}
	l.o.Timer(time.Duration(delayMs)*time.Millisecond, func() {
		if l.needsFlush() {
			_ = l.Flush() // an error fails the log, which reports it through Options.Failed
		}
		l.flushTimer.dueMs.CompareAndSwap(dueMs, 0)
		l.scheduleFlush() // for the records that were appended during the flush
	})
}

func (l *Log) needsFlush() bool {
	return l.groupCommit.synced.Load() < l.EndOffset() && l.writable() == nil
}

// advance moves the next flush forward to dueMs. It reports false if a flush is already due by then.
func (t *flushTimer) advance(dueMs int64) bool {
	for {
		scheduled := t.dueMs.Load()
		if scheduled != 0 && scheduled <= dueMs {
			return false
		}
		if t.dueMs.CompareAndSwap(scheduled, dueMs) {
			return true
		}
	}
}
