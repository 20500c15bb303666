package commitlog

import (
	"sync/atomic"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/segment"
)

// Kafka's recovery starts at the segment that holds the recovery point and deletes everything from the first bad batch
// on. To keep the directory safe for Kafka, the log isolates known corruption: it rolls a corrupt active segment,
// flushes the older segments and has the new recovery point checkpointed.

// corruptionState records how far the known corruption has been isolated. It needs no lock.
type corruptionState struct {
	noticed            atomic.Int64 // the value of Env.Corruptions for which isolateCorruption was last scheduled
	savedRecoveryPoint atomic.Int64 // the last recovery point known to be in the checkpoint file
}

// corruptFrom reports whether the segment that holds offset, or a later segment, has known corruption.
func (l *Log) corruptFrom(offset int64) bool {
	v := l.view.Load()
	for _, s := range v.segments[max(v.floor(offset), 0):] {
		if s.Corrupt() {
			return true
		}
	}
	return false
}

// noticeCorruption schedules isolateCorruption if a reader has found new corruption. The caller holds no lock.
func (l *Log) noticeCorruption() {
	seen := l.env.Corruptions()
	// Every read gets here, so the Load avoids a write in the usual case. The Swap lets only one reader continue.
	if l.corruption.noticed.Load() == seen || l.corruption.noticed.Swap(seen) == seen || l.o.Kind == recovery.MetadataLog {
		return
	}
	l.background([]func(){l.isolateCorruption})
}

// isolateCorruption moves the checkpointed recovery point past all segments with known corruption.
func (l *Log) isolateCorruption() {
	if !l.corruptFrom(l.corruption.savedRecoveryPoint.Load()) {
		return
	}
	base, err := l.rollIfCorrupt()
	if err == nil {
		err = l.flushTo(base, false)
	}
	if err != nil {
		if !l.closed() {
			l.o.Logger.Warn("cannot move the recovery point past a corrupt batch", "error", err)
		}
		return
	}
	if l.o.Save != nil {
		l.o.Save()
	}
	l.corruption.savedRecoveryPoint.Store(l.RecoveryPoint())
}

// rollIfCorrupt rolls the active segment if it is corrupt, and returns the base offset of the segment that is now
// active.
func (l *Log) rollIfCorrupt() (int64, error) {
	l.mu.Lock()
	defer l.unlock()
	err := l.writable()
	if err == nil {
		err = l.rollIfCorruptLocked()
	}
	if err != nil {
		return 0, l.failUnlessFull("roll "+l.name, err)
	}
	return l.view.Load().active().BaseOffset(), nil
}

func (l *Log) rollIfCorruptLocked() error {
	v := l.view.Load()
	if l.o.Kind == recovery.MetadataLog || v.endPos == 0 || !v.active().Corrupt() {
		return nil
	}
	return l.roll(v.end)
}

// CorruptRange is known corruption in a local segment. Its To is at most the base offset of the next segment, or the
// log end offset. From equals To if the corrupt bytes hold no offsets.
type CorruptRange struct {
	Segment int64 // base offset of the segment
	segment.Corruption
}

// CorruptRanges returns the corruption that reads, the scrub, the cleaner, uploads and recovery have found, in the
// order of the log. It does no I/O. A range is forgotten when it is truncated, or its segment is replaced or deleted.
func (r *Reader) CorruptRanges() []CorruptRange {
	var out []CorruptRange
	v := r.view.Load()
	for i, s := range v.segments {
		for _, c := range s.Corruption() {
			c.To = min(c.To, v.nextOffset(i))
			out = append(out, CorruptRange{Segment: s.BaseOffset(), Corruption: c})
		}
	}
	return out
}
