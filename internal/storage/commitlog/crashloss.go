package commitlog

import (
	"errors"

	"tidemark/internal/storage/segment"
)

// truncateAfterCrash truncates a recovered replica at the first offset lost in the crash, so that it fetches the rest
// again. A loss that committed records follow is left to [Log.Repair], because no other replica may have those.
func (l *Log) truncateAfterCrash() error {
	if !l.o.refetches() || l.o.Clean {
		return nil
	}
	hole, found, err := l.firstLostInCrash()
	if err != nil || !found {
		return err
	}
	l.o.Logger.Warn("records were lost in a crash; moving the later ones to cut-* files to fetch them all again",
		"offset", hole, "end", l.EndOffset())
	err = l.TruncateReplica(hole, true)
	l.opening.segments = l.view.Load().segments // Open releases these after an error
	return err
}

// looksTorn reports whether corruption may be a write that did not reach the disk before a crash.
func looksTorn(s *segment.Segment, c segment.Corruption) (bool, error) {
	size, err := s.Size()
	if err != nil || c.End >= size || c.From >= c.To {
		return true, err
	}
	return hasUnwrittenSector(s.Log(), c)
}

// wasDurable reports whether the segment with the offsets [base, next) was synced or compacted before the crash. The
// checkpoints follow a compaction late, whereas the manifest precedes it.
func (l *Log) wasDurable(base, next int64) bool {
	if next <= max(l.o.RecoveryPoint, l.o.FirstDirty) {
		return true
	}
	_, listed := l.manifest.saved.Sizes[base]
	return l.cfg.Load().CleanupPolicy.Compact() && (listed || next <= l.manifest.saved.CompactedTo)
}

// firstLostInCrash looks above the recovery point for corruption, and for a gap between segments that compaction cannot
// explain, not even under an earlier cleanup policy. A gap that committed records follow becomes a hole.
func (l *Log) firstLostInCrash() (offset int64, found bool, err error) {
	v := l.view.Load()
	for i := max(v.floor(l.o.RecoveryPoint-1), 0); i < len(v.segments); i++ {
		s := v.segments[i]
		for _, c := range s.Corruption() {
			if ends, err := l.endsLog(v, s, c); ends || err != nil {
				return c.From, true, err
			}
		}
		if s == v.active() || l.wasDurable(s.BaseOffset(), v.nextOffset(i)) {
			continue
		}
		size, err := s.Size()
		if err != nil {
			return 0, false, err
		}
		switch end, _, corruption, err := s.End(size); {
		case err != nil:
			return 0, false, err
		case corruption != nil || end >= v.nextOffset(i):
		case !l.hasCommittedFrom(v, v.nextOffset(i)):
			return end, true, nil
		default:
			if err := errors.Join(l.markHole(end), l.loadHolesOf(v, i)); err != nil {
				return 0, false, err
			}
		}
	}
	return 0, false, nil
}

// endsLog reports whether a replica is truncated at corruption that it finds after a crash.
func (l *Log) endsLog(v *logView, s *segment.Segment, c segment.Corruption) (bool, error) {
	// From equals To if the lost bytes include the base offset of the next batch, which no checksum covers.
	if c.IsHole() || c.To <= l.o.RecoveryPoint && c.From < l.o.RecoveryPoint || l.hasCommittedFrom(v, c.To) {
		return false, nil
	}
	// The checkpoint lags, so bit rot in committed or synced records may precede acknowledged ones too.
	settled := c.To <= l.o.HighWatermark || l.cfg.Load().FlushMessages == 1
	torn, err := looksTorn(s, c)
	return torn || !settled, err
}

// hasCommittedFrom reports whether an intact batch lies between an offset and the checkpointed high watermark.
func (l *Log) hasCommittedFrom(v *logView, offset int64) bool {
	for offset < min(l.o.HighWatermark, v.end) {
		i := max(v.floor(offset), 0)
		if size, err := v.endOf(i); err == nil && size == 0 {
			offset = v.nextOffset(i)
		} else if next := l.AfterCorruption(offset); next > offset {
			offset = next
		} else {
			return true
		}
	}
	return false
}
