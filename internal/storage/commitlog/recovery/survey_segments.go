package recovery

import (
	"slices"

	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// surveySegments finds the end of the log, and verifies the segments that a crash may have affected.
func (r *Recovery) surveySegments() error {
	s := &r.survey
	if err := r.openSegments(); err != nil || len(r.segments) == 0 {
		return err
	}
	from := len(r.segments) // the first segment that may have lost writes
	if !s.Clean {
		from = r.floor(s.RecoveryPoint)
	}
	for i := range from {
		if slices.Contains(s.splitInto, s.Segments[i].Base) { // it has no indexes yet
			if err := r.verifyBeforeNext(i); err != nil {
				return err
			}
		}
	}
	var err error
	if s.Clean {
		err = r.surveyEnd()
	} else {
		err = r.verifyFrom(from)
	}
	if err != nil {
		return err
	}
	return r.findOverflow()
}

// openSegments does not touch the files of the segments.
func (r *Recovery) openSegments() error {
	all := r.survey.Segments
	r.segments = make([]*segment.Segment, 0, len(all)+1)
	for i := range all {
		base := all[i].Base
		config := r.o.Host.SegmentConfig()
		config.PreallocateBytes = 0
		var s *segment.Segment
		var err error
		if all[i].Missing {
			s, err = segment.OpenMissing(r.o.Env, base, config)
		} else {
			s = segment.OpenReadOnly(r.o.Env, base, config, r.found.Present[base])
		}
		if err != nil {
			return err
		}
		if i+1 < len(all) {
			s.SetLimit(all[i+1].Base)
		}
		r.segments = append(r.segments, s)
		if info, known := r.found.Stats[base]; known {
			r.at(i).SetStat(info)
		}
	}
	r.attach()
	return nil
}

// verifyFrom verifies the segments from the given one on, up to one that overlaps its predecessor.
func (r *Recovery) verifyFrom(from int) error {
	if from > 0 && r.segments[from].BaseOffset() == r.survey.RecoveryPoint {
		r.at(from - 1).RequireRebuild() // see rewriteLastRoll
	}
	for _, s := range r.segments[from:] { // the total is published in advance, so that progress can be shown
		size, err := s.Size()
		if err != nil {
			return err
		}
		r.o.Metrics.RecoveryBytes.Add(size)
	}
	for i := from; i < len(r.segments) && (i == from || !r.survey.overlaps(i)); i++ {
		if err := r.verifyBeforeNext(i); err != nil {
			return err
		}
	}
	return nil
}

// verifyBeforeNext verifies a segment whose batches must end before the next segment, unless that one is empty.
func (r *Recovery) verifyBeforeNext(i int) error {
	var limit int64
	if i+1 < len(r.segments) {
		size, err := r.segments[i+1].Size()
		if err != nil {
			return err
		}
		if size > 0 {
			limit = r.segments[i+1].BaseOffset()
		}
	}
	return r.verify(i, limit)
}

// surveyEnd finds the end of a log that was closed cleanly. It verifies the last segment only if that ends in bad
// bytes, or if the base offset of its last batch is in doubt.
//
// Kafka takes the end from the last batch headers, or uses the base offset of the last segment if the offset index
// points past the batches.
func (r *Recovery) surveyEnd() error {
	s := &r.survey
	i := len(r.segments) - 1
	if s.Segments[i].Verified { // it comes from a split
		return nil
	}
	last := r.at(i)
	size, err := last.Size()
	if err != nil {
		return err
	}
	next, pos, corruption, err := last.End(size)
	if err != nil {
		return err
	}
	if corruption != nil {
		return r.verify(i, 0)
	}
	switch gap := r.unconfirmedGap(last, next, pos); {
	case gap == 0:
	case next-gap == s.RecoveryPoint: // certainly corruption, because the log ended there
		defer last.SetLimit(0)
		return r.verify(i, s.RecoveryPoint) // the limit rejects the batch
	case s.Kind == Replica && !s.closedAt(next): // checkLastBatch decides
		return r.verify(i, 0)
	}
	s.Segments[i].Next = next
	s.Segments[i].GoodBytes = pos
	s.Segments[i].File = last.LogName()
	return nil
}

// closedAt reports whether the small files confirm that the log was closed cleanly with this end offset.
func (s *Survey) closedAt(end int64) bool { return s.Clean && end == s.RecordedEnd }

// unconfirmedGap returns the number of unused offsets before the last batch, if the log ends above the recovery point
// after a clean shutdown. Corruption may have raised that batch's base offset, and no later batch can show that.
//
// For example, a log was closed at offset 100, and its last batch had the offsets 90 to 99. A flipped bit turns the
// base offset into 218, so the log seems to end at 228, after a gap of 128 offsets. Without the gap, it ends exactly at
// the recovery point.
func (r *Recovery) unconfirmedGap(s segment.Recovering, next, size int64) int64 {
	if r.o.Kind == MetadataLog || next <= r.o.RecoveryPoint {
		return 0
	}
	if r.o.RecoveryPoint <= s.BaseOffset() && r.o.Kind != Replica { // the recovery point says nothing about this segment
		return 0
	}
	last, found, err := s.Find(next-1, size)
	if !found || err != nil {
		return 0
	}
	if last.Pos == 0 {
		return last.BaseOffset - s.BaseOffset()
	}
	before, found := s.HeaderBefore(last.BaseOffset, last.Pos)
	if !found {
		return 0
	}
	return last.BaseOffset - before.NextOffset()
}

// findOverflow examines only the segments that Kafka reads at startup: the verified ones, and those without an offset
// index. Other overflowed segments are served as they are.
func (r *Recovery) findOverflow() (err error) {
	if vfs.IsOverlay(r.o.Dir.FS) {
		return nil // a split would hold the copied segments in memory
	}
	all := r.survey.Segments[:r.survey.firstOverlap()]
	for i := range all {
		s := &all[i]
		switch lacksIndex := r.found.Present[s.Base]&segment.HasIndex == 0; {
		case s.Verified && !r.o.Clean, lacksIndex && i == len(all)-1:
			s.Overflows = s.Next > s.Base && !r.segments[i].CanHold(s.Next-1)
		case lacksIndex:
			s.Overflows, err = r.at(i).HasOverflow(all[i+1].Base)
		}
		if err != nil || s.Overflows {
			return err
		}
	}
	return nil
}
