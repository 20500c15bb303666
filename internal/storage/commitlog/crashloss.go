package commitlog

import "tidemark/internal/storage/segment"

// truncateAfterCrash truncates a recovered replica at the first offset lost in the crash. A follower fetches only
// from its log end, so it would never get them back, and would lose them for all replicas once it leads.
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
// explain, not even under an earlier cleanup policy.
func (l *Log) firstLostInCrash() (offset int64, found bool, err error) {
	v := l.view.Load()
	for i := max(v.floor(l.o.RecoveryPoint-1), 0); i < len(v.segments); i++ {
		s := v.segments[i]
		for _, d := range s.Corruption() {
			// From equals To if the lost bytes include the base offset of the next batch, which no checksum covers.
			if d.To > l.o.RecoveryPoint || d.From >= l.o.RecoveryPoint {
				// Bit rot in committed or synced records is left to [Log.Repair]. If every replica truncated at its own corruption,
				// the later records would be lost.
				settled := d.To <= l.o.HighWatermark || l.cfg.Load().FlushMessages == 1
				if torn, err := looksTorn(s, d); torn || !settled || err != nil {
					return d.From, true, err
				}
			}
		}
		if s == v.active() || l.wasDurable(s.BaseOffset(), v.segments[i+1].BaseOffset()) {
			continue
		}
		size, err := s.Size()
		if err != nil {
			return 0, false, err
		}
		end, _, corruption, err := s.End(size)
		if err != nil || corruption == nil && end < v.segments[i+1].BaseOffset() {
			return end, true, err
		}
	}
	return 0, false, nil
}
