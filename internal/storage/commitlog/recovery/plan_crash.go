package recovery

import (
	"math"
	"slices"
	"sort"

	"tidemark/internal/storage/segment"
)

// decideTruncation ends a log at the first offset that was lost in a crash.
//
// The disk may store unsynced writes in any order, so a crash can lose the offsets 100 to 119 but keep 120 to 150. The
// log must then end at 100. Replicas compare only leader epochs and end offsets, which cannot reveal that records are
// missing in the middle.
func (p *planner) decideTruncation() {
	keepsIntactBatches := p.Kind == MetadataLog || p.Kind != Replica && p.KeepIntact
	if p.Clean || keepsIntactBatches {
		return
	}
	for i := p.floor(p.RecoveryPoint - 1); i < p.plan.Keep; i++ {
		for _, c := range p.badRanges(i) {
			if p.isTornWrite(i, c) {
				p.plan.Truncation = &c.From
				return
			}
		}
		if p.lostItsEnd(i) {
			p.plan.Truncation = new(p.Segments[i].Next)
			return
		}
	}
}

// decideUnwritten ends an only replica at a segment whose .log file may never have reached the disk, although its index
// has. If a good batch follows, the file may as well have been deleted, so the segment remains a hole.
func (p *planner) decideUnwritten() {
	if len(p.Unrecorded) == 0 || p.AppendsSynced || p.KeepIntact {
		return
	}
	base := slices.Min(p.Unrecorded)
	hasOtherProof := func(offset int64) bool { return offset >= base && !slices.Contains(p.Unrecorded, offset) }
	if base < p.firstUnsynced() || len(p.HoleMarkers) > 0 || slices.ContainsFunc(p.Lost, hasOtherProof) {
		return
	}
	if i := p.floor(base); i >= lastWithBatches(p.kept()) {
		p.plan.Keep = i + 1
		p.plan.HoleMarkers = slices.DeleteFunc(p.plan.HoleMarkers, func(offset int64) bool { return offset >= base })
	}
}

// floor returns the index of the kept segment that holds an offset, or else of the first one.
func (p *planner) floor(offset int64) int {
	return max(sort.Search(p.plan.Keep, func(i int) bool { return p.Segments[i].Base > offset })-1, 0)
}

// listed reports whether the manifest shows that segment i was synced, although the recovery point may not.
func (p *planner) listed(i int) bool {
	_, listed := p.Known.Manifest.Sizes[p.Segments[i].Base]
	return listed
}

// isTornWrite reports whether a bad range of segment i counts as a write that the crash has torn. Any other corruption
// stays in the log. A log that can fetch the records again truncates more readily than one that cannot.
func (p *planner) isTornWrite(i int, c segment.Corruption) bool {
	if belowRecoveryPoint := c.From < p.RecoveryPoint && c.To <= p.RecoveryPoint; belowRecoveryPoint || c.IsHole() {
		return false
	}
	if p.Kind == Replica {
		return p.isTornInReplica(i, c)
	}
	// Bytes after the last offset of a segment are no loss, and the disk may read an unreadable sector again.
	harmless := c.From >= c.To && c.End >= p.sizeOf(i)
	return p.looksTorn(i, c) && !harmless && !p.Segments[i].isUnreadable(c)
}

// isTornInReplica also counts bytes that do not look torn, unless they are known to be committed or synced.
func (p *planner) isTornInReplica(i int, c segment.Corruption) bool {
	switch {
	case p.listed(i):
		return false
	case c.From >= c.To: // the lost bytes include the base offset of the next batch, which no checksum covers
		return true
	case c.To > p.HighWatermark && !p.AppendsSynced:
		return true
	}
	return p.looksTorn(i, c) // corruption of synced records is repaired in place
}

// looksTorn reports whether a range may not have been synced, and its bytes look like an incomplete write.
func (p *planner) looksTorn(i int, c segment.Corruption) bool {
	return c.From >= p.syncedEnd() && slices.Contains(p.Segments[i].Torn, c.Pos)
}

func (s *Segment) isUnreadable(c segment.Corruption) bool {
	return c.IsUnreadable() || c.Pos == s.GoodBytes && s.Tail.Unreadable
}

// lostItsEnd reports whether offsets are missing between segment i and the next one, and only the crash explains that.
func (p *planner) lostItsEnd(i int) bool {
	s := &p.Segments[i]
	next := p.nextOffset(i)
	_, keepsTail := p.keptTail(i)
	// The files prove that the crash was not the cause of a hole.
	inHole := slices.ContainsFunc(p.holesOf(i), func(h segment.Corruption) bool {
		return h.From <= s.Next && s.Next < h.To
	})
	if p.wasDurable(i) || s.Next >= next || keepsTail || inHole {
		return false
	}
	return p.Kind == Replica || !p.mayHaveBeenRemoved(i)
}

// wasDurable reports whether segment i was synced or compacted before the crash, even under an earlier cleanup policy.
// The checkpoints follow a compaction late, whereas the manifest precedes it.
func (p *planner) wasDurable(i int) bool {
	next := p.nextOffset(i)
	if next <= max(p.RecoveryPoint, p.FirstDirty) {
		return true
	}
	return p.Compacted && (p.listed(i) || next <= p.Known.Manifest.CompactedTo)
}

// mayHaveBeenRemoved reports whether compaction, a repair or a deleted file can explain the gap after segment i of a
// log without other replicas. Consumers skip a gap, so in doubt the later records stay.
func (p *planner) mayHaveBeenRemoved(i int) bool {
	s := &p.Segments[i]
	tooWide := p.nextOffset(i)-1-s.Base > math.MaxInt32 // no segment can have held these offsets
	wasSynced := p.listed(i) || s.Next < p.syncedEnd()
	if wasSynced || p.Compacted || tooWide || s.Repaired || slices.Contains(p.Orphans, s.Next) {
		return true
	}
	// A log that was copied without its config and checkpoints shows compaction only by gaps inside its segments.
	for j := p.floor(p.RecoveryPoint); j < p.plan.Keep; j++ {
		if p.Segments[j].HasGaps && len(p.badRanges(j)) == 0 {
			return true
		}
	}
	return false
}
