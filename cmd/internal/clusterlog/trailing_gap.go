package clusterlog

import (
	"errors"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/filter"
	"tidemark/record"
)

// confirmsGap reports whether the leader states that it has no batch from an offset to the end of the snapshot, as can
// happen after a power loss. An empty fetch response does not imply that: a broker also sends one while it waits for
// object storage or for memory.
func (s session) confirmsGap(r route, q fetchQuery) bool {
	if q.committed && s.info.Stable < s.info.End { // the first batch of an open transaction can show where a gap ends
		f, err := r.fetches.do(s, r.epoch, fetchQuery{offset: q.offset, maxBytes: usualBatchBytes})
		h, invalid := record.ParseHeader(f.RecordBatches)
		return err == nil && invalid == nil && h.BaseOffset >= s.info.Stable
	}
	for offset := q.offset; offset < s.info.End; {
		found, err := s.candidates(scan.Query{Filter: filter.Offsets(offset, s.info.End)})
		if err != nil || len(found.Ranges) > 0 {
			return false
		}
		offset = found.NextOffset
	}
	return true
}

// skipConfirmedGap completes a pass.
func (s *stream) skipConfirmedGap() {
	if report := s.cluster.OnTrailingGap; report != nil {
		report(s.next, s.end, s.name)
	}
	s.gaps = someGaps
	s.advance(result{next: s.end})
}

// mayBeGap is false if the leader shows that the offsets from the given one on are in object storage, or have a record.
// A range from FindRanges shows neither, because Tidemark 0.4.0 also returns one for a gap.
func (s session) mayBeGap(from int64) bool {
	for timestamp, lowest := range map[int64]int64{earliestLocal: from + 1, maxTimestamp: from} {
		found, err := s.listOffset(timestamp)
		if !errors.Is(err, errUnsupported) && (err != nil || found.offset >= lowest) {
			return false
		}
	}
	return true
}

// reachesPossibleGap reports whether an empty fetch needs no timeout of its own, because an earlier one has waited for
// the same gap. A backward search meets a long gap in several windows.
func (s session) reachesPossibleGap(q fetchQuery) bool {
	from := s.info.possibleGap.Load()
	return from != nil && (q.offset >= *from || q.waits && q.readEnd >= *from && s.mayBeGap(q.offset))
}

// giveUpAtPossibleGap records the offset for later fetches.
func (s session) giveUpAtPossibleGap(offset int64) error {
	if from := s.info.possibleGap.Load(); from == nil || offset < *from {
		s.info.possibleGap.Store(&offset)
	}
	return s.giveUp(ErrPossibleGap, s.cluster.Timeout)
}

// omitPossibleGap reports the offsets [from, to).
func (p *Partition) omitPossibleGap(from, to int64) {
	p.cluster.omit(p.target().OmitOffsets(target.Gap, from, to, "the broker returned no records for offsets %d to %d; "+
		"either the log ends in an offset gap, or the broker cannot read them", from, to-1))
}
