package commitlog

import (
	"errors"
	"slices"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
)

// truncateAfterCrash truncates a recovered replica at the first offset lost in the crash, so that it fetches the rest
// again. A loss that committed records follow is repaired in place, because no other replica may have those.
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

// firstLostInCrash returns the first loss above the recovery point that no committed records follow. The earlier losses
// become holes, so that a follower fills them before it joins the ISR.
func (l *Log) firstLostInCrash() (offset int64, found bool, err error) {
	v := l.view.Load()
	for i := max(v.floor(l.o.RecoveryPoint-1), 0); i < len(v.segments) && !found; i++ {
		lost, err := l.lostInCrash(v, i)
		if err != nil {
			return 0, false, err
		}
		if j := slices.IndexFunc(lost, func(g offsetGap) bool {
			return g.from >= g.to || !l.hasCommittedFrom(v, g.to)
		}); j >= 0 {
			offset, found, lost = lost[j].from, true, lost[:j]
		}
		for _, gap := range lost {
			err = errors.Join(err, l.writeHoleMarker(gap.from, layout.DiscardedHole))
		}
		if err == nil && len(lost) > 0 {
			err = l.loadHolesOf(v, i)
		}
		if err != nil {
			return 0, false, err
		}
	}
	return offset, found, nil
}

// lostInCrash returns the torn writes of segment i, and a gap after it that compaction cannot explain, not even under
// an earlier cleanup policy.
func (l *Log) lostInCrash(v *logView, i int) (lost []offsetGap, err error) {
	s, next := v.segments[i], v.nextOffset(i)
	for _, c := range s.Corruption() {
		// From equals To if the lost bytes include the base offset of the next batch, which no checksum covers.
		if c.IsHole() || c.To <= l.o.RecoveryPoint && c.From < l.o.RecoveryPoint {
			continue
		}
		torn, err := looksTorn(s, c)
		if err != nil {
			return nil, err
		}
		// Bit rot in committed or synced records is no loss of the crash.
		if settled := c.To <= l.o.HighWatermark || l.cfg.Load().FlushMessages == 1; torn || !settled {
			lost = append(lost, offsetGap{c.From, min(c.To, next)})
		}
	}
	if s == v.active() || l.wasDurable(s.BaseOffset(), next) {
		return lost, nil
	}
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	end, _, corruption, err := s.End(size)
	if corruption == nil && end < next {
		lost = append(lost, offsetGap{end, next})
	}
	return lost, err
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
