package recovery

import "slices"

// The files show in four ways how far a log had got. The stronger the consequence, the more evidence it needs:
//
//	syncedEnd   below it, bad bytes are corruption, and never a torn write
//	knownEnd    below it, bad bytes stay in the log; after a clean shutdown or a repair, no offset is reused
//	reached     like knownEnd, for the bad bytes at the end of the last segment
//	provenEnd   below it, missing offsets become a hole, at which consumers stop

// syncedEnd returns an offset below which no write can be torn. If each append was synced, neither the high watermark
// nor a roll got ahead of the last sync.
func (p *planner) syncedEnd() int64 {
	synced := max(p.firstUnsynced(), p.plan.Start)
	if !p.AppendsSynced {
		return synced
	}
	return max(synced, p.HighWatermark, p.Segments[p.floor(p.plan.End-1)].Base)
}

// checkpointedEnd returns the offset up to which the checkpoints show that the log was synced. That is the recovery
// point. An only replica that has synced each append also counts the high watermark, which is checkpointed more often.
func (l *Log) checkpointedEnd() int64 {
	if l.FindHoles && l.AppendsSynced && !l.Clean {
		return max(l.RecoveryPoint, l.HighWatermark)
	}
	return l.RecoveryPoint
}

// knownEnd returns an offset that a log without other replicas has reached, or 0. After a crash only the checkpoints
// count, because later records may never have reached the disk.
func (s *Survey) knownEnd() int64 {
	switch {
	case s.Kind == Replica || s.Kind == MetadataLog:
		return 0
	case s.Tiered && len(s.Known.Segments) == 0: // remote segments may use offsets even if no local one is left
		return max(s.RecordedEnd, slices.Max(append([]int64{0}, s.Known.Snapshots...)))
	case s.Clean:
		return s.RecordedEnd
	}
	return s.checkpointedEnd()
}

// reached returns the offset up to which the last segment is known to have had records that cannot be fetched again.
func (p *planner) reached(last *Segment) int64 {
	if end := p.knownEnd(); end >= last.Next {
		return end
	}
	return last.Tail.HeadersEnd // the checkpoints are behind, so only the batches show where the log ended
}

// provenEnd returns the offset that the log has certainly reached, or 0. After a crash, that is the lower
// of the recovery point and the high watermark, because either alone may predate a truncation.
func (p *planner) provenEnd() int64 {
	i := p.plan.Keep - 1
	switch {
	case !p.FindHoles || i < 0:
		return 0
	case p.Tiered && len(p.Known.Segments) == 0: // see lostOnlySegment
		return p.knownEnd()
	}
	return p.Known.LostEnd(p.plan.End, p.Segments[i].Base, p.sizeOf(i))
}

// endWasRepaired reports whether a repair has removed synced records from the end of an only replica.
func (p *planner) endWasRepaired() bool {
	i := p.plan.Keep - 1
	return p.FindHoles && i >= 0 && p.plan.End < p.Known.DurableEnd() &&
		p.Known.TailWasCut(p.Segments[i].Base, p.sizeOf(i))
}
