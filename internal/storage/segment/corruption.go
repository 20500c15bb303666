package segment

import (
	"cmp"
	"slices"
	"sync/atomic"

	"tidemark/internal/base/locks"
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

// corruptionState holds the corruption that was found so far.
type corruptionState struct {
	mu    locks.Mutex                    // held to replace list
	list  atomic.Pointer[corruptionList] // never changed in place, so scans read it without a lock
	holes atomic.Pointer[[]Corruption]   // see [Segment.SetHoles]; scans and seals do not need them
	count atomic.Int64                   // incremented for each newly found range; never decreases
}

// corruptionList is sorted by position, and its elements do not overlap.
type corruptionList []Corruption

// at returns the corruption that covers a position.
func (d corruptionList) at(pos int64) (Corruption, bool) {
	i, _ := slices.BinarySearchFunc(d, pos, func(d Corruption, pos int64) int {
		if d.End <= pos {
			return -1
		}
		return 1
	})
	if i < len(d) && d[i].Pos <= pos {
		return d[i], true
	}
	return Corruption{}, false
}

// goodUntil returns the first corrupt position in [pos, end), or end if there is none.
func (d corruptionList) goodUntil(pos, end int64) int64 {
	for _, one := range d {
		if one.End > pos {
			return min(max(one.Pos, pos), end)
		}
	}
	return end
}

func (s *Segment) knownCorruption() corruptionList {
	if d := s.corruption.list.Load(); d != nil {
		return *d
	}
	return nil
}

// Corruption returns the known corruption and the holes, sorted by position.
func (s *Segment) Corruption() []Corruption {
	return slices.Clone(s.withHoles(s.backend.allCorruption()))
}

// Corrupt reports whether any corruption or hole is known.
func (s *Segment) Corrupt() bool { return len(s.knownCorruption()) > 0 || s.HasHoles() }

// lostError returns the cause if an offset lies in known corruption, and nil otherwise.
func (s *Segment) lostError(offset int64) error {
	for _, d := range s.withHoles(s.knownCorruption()) {
		if d.From <= offset && offset < d.To {
			return d.Err
		}
	}
	return nil
}

// recordCorruption adds corruption to the list. If it is new, it is also counted and logged.
func (s *Segment) recordCorruption(d Corruption) {
	if s.Unreadable(d.Pos, d.End) {
		d.Err = &record.CorruptError{File: d.Err.File, Pos: d.Pos, Offset: d.From, Reason: reasonUnreadable}
	}
	s.corruption.mu.Lock()
	defer s.corruption.mu.Unlock()
	old := s.knownCorruption()
	list := make(corruptionList, 0, len(old)+1)
	for _, one := range old {
		switch {
		case one.Pos <= d.Pos && d.End <= one.End:
			return // already recorded
		case one.End <= d.Pos || d.End <= one.Pos:
			list = append(list, one)
		default: // they overlap
			d.Pos, d.End = min(d.Pos, one.Pos), max(d.End, one.End)
			d.From, d.To = min(d.From, one.From), max(d.To, one.To)
		}
	}
	list = append(list, d)
	slices.SortFunc(list, func(a, b Corruption) int { return cmp.Compare(a.Pos, b.Pos) })
	s.corruption.list.Store(&list)
	s.corruption.count.Add(1)
	s.backend.noteCorruption(list)
	if s.disk.replaced.Load() {
		return // the scan may have followed an index entry of the new segment, so this may be a false alarm
	}
	s.env.corruptions.Add(1)
	s.env.Metrics.Corruptions.Add(1)
	s.env.Metrics.CorruptBytes.Add(d.End - d.Pos)
	s.env.Logger.Error("a log is corrupt; records before and after the corrupt range are still served", "error", d.Err,
		"bytes", d.End-d.Pos, "first_offset", d.From, "next_offset", d.To)
	if s.env.Corrupted != nil {
		s.env.Corrupted()
	}
}

// dropCorruption forgets corruption that reaches past pos, where the log was truncated.
func (s *Segment) dropCorruption(pos int64) {
	s.forgetCorruption(func(d Corruption) bool { return d.End > pos })
	s.dropHoles(pos)
}

func (s *Segment) forgetCorruption(matches func(Corruption) bool) {
	s.corruption.mu.Lock()
	defer s.corruption.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(s.knownCorruption()), matches)
	s.corruption.list.Store(&list)
}
