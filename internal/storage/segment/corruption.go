package segment

import (
	"cmp"
	"slices"

	"tidemark/record"
)

// Corruption is a range of the log that contains no valid batch.
type Corruption struct {
	Pos, End int64 // the bytes [Pos, End)
	// The offsets [From, To) lie between the good batches on both sides, and may be lost. To is math.MaxInt64 if the
	// corruption ends the segment and the next offset is unknown.
	From, To int64
	Err      *record.CorruptError
}

// corruptionList is sorted by position, and its elements do not overlap.
type corruptionList []Corruption

// at returns the corruption that covers a position.
func (list corruptionList) at(pos int64) (Corruption, bool) {
	i, _ := slices.BinarySearchFunc(list, pos, func(c Corruption, pos int64) int {
		if c.End <= pos {
			return -1
		}
		return 1
	})
	if i < len(list) && list[i].Pos <= pos {
		return list[i], true
	}
	return Corruption{}, false
}

// goodUntil returns the first corrupt position in [pos, end), or end if there is none.
func (list corruptionList) goodUntil(pos, end int64) int64 {
	for _, c := range list {
		if c.End > pos {
			return min(max(c.Pos, pos), end)
		}
	}
	return end
}

// with returns a new list that includes c, or false if the list covers c already.
func (list corruptionList) with(c Corruption) (corruptionList, bool) {
	merged := make(corruptionList, 0, len(list)+1)
	for _, known := range list {
		switch {
		case known.Pos <= c.Pos && c.End <= known.End:
			return list, false
		case known.End <= c.Pos || c.End <= known.Pos:
			merged = append(merged, known)
		default: // they overlap
			c.Pos = min(c.Pos, known.Pos)
			c.End = max(c.End, known.End)
			c.From = min(c.From, known.From)
			c.To = max(c.To, known.To)
		}
	}
	merged = append(merged, c)
	slices.SortFunc(merged, func(a, b Corruption) int { return cmp.Compare(a.Pos, b.Pos) })
	return merged, true
}

func (s *Segment) knownCorruption() corruptionList { return s.content.load().corruption }

// Corruption returns the known corruption and the holes, sorted by position.
func (s *Segment) Corruption() []Corruption {
	return slices.Clone(WithHoles(s.backend.allCorruption(), s.Holes()))
}

// Corrupt reports whether any corruption or hole is known.
func (s *Segment) Corrupt() bool { return len(s.knownCorruption()) > 0 || s.HasHoles() }

// lostError returns the cause if an offset lies in known corruption, and nil otherwise.
func (s *Segment) lostError(offset int64) error {
	for _, c := range WithHoles(s.knownCorruption(), s.Holes()) {
		if c.From <= offset && offset < c.To {
			return c.Err
		}
	}
	return nil
}

// recordCorruption adds corruption to the list. If it is new, it is also counted and logged. Recovery gets here too,
// before the log decides whether the range is a torn write at which it must be truncated.
func (s *Segment) recordCorruption(c Corruption) {
	if s.unreadable(c.Pos, c.End) {
		c.Err = &record.CorruptError{File: c.Err.File, Pos: c.Pos, Offset: c.From, Reason: reasonUnreadable}
	}
	added := false
	content := s.content.update(func(f *contentInfo) {
		if f.corruption, added = f.corruption.with(c); added {
			f.corruptionCount++
		}
	})
	if !added || s.isReplaced() { // a replaced segment is no longer a part of the log
		return
	}
	s.backend.noteCorruption(content.corruption)
	s.env.corruptions.Add(1)
	s.env.Metrics.Corruptions.Add(1)
	s.env.Metrics.CorruptBytes.Add(c.End - c.Pos)
	s.env.Logger.Error("a log is corrupt; records outside the corrupt range are still served, unless recovery after "+
		"a crash truncates them", "error", c.Err, "bytes", c.End-c.Pos, "first_offset", c.From, "next_offset", c.To)
	if s.env.Corrupted != nil {
		s.env.Corrupted()
	}
}

// dropCorruption forgets corruption that reaches past pos, where the log was truncated.
func (s *Segment) dropCorruption(pos int64) {
	s.forgetCorruption(func(c Corruption) bool { return c.End > pos })
	s.dropHoles(pos)
}

func (s *Segment) forgetCorruption(matches func(Corruption) bool) {
	s.content.update(func(f *contentInfo) { f.corruption = slices.DeleteFunc(slices.Clone(f.corruption), matches) })
}
