package segment

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tidemark/record"
)

// IsHole reports whether the batches of the range are missing from the file. Pos is then where they belong.
func (c Corruption) IsHole() bool {
	return c.Err != nil && strings.HasPrefix(c.Err.Reason, reasonMissing)
}

const reasonMissing = "records are missing because a segment file was removed or shortened"

// Gap describes the offsets [from, to), whose batches would belong at a position of a .log file.
func Gap(file string, pos, from, to int64) Corruption {
	reason := fmt.Sprintf("%s (offsets %d to %d)", reasonMissing, from, to-1)
	return Corruption{Pos: pos, End: pos, From: from, To: to,
		Err: &record.CorruptError{File: file, Pos: pos, Offset: from, Reason: reason}}
}

// Gaps reads the first size bytes, and returns the offset ranges below next that no intact batch covers. Only the log
// can tell which of them are holes, because compaction leaves gaps too.
func (s *Segment) Gaps(size, next int64) (gaps []Corruption, err error) {
	var end int64  // the position after the last intact batch
	from := s.base // the offset after it
	resumeAt := func(offset int64) {
		if from < offset {
			gaps = append(gaps, Gap(s.LogName(), end, from, offset))
		}
	}
	err = s.eachIntact(size, func(pos int64, batch []byte) error {
		h, err := record.ParseHeader(batch)
		if h.Count >= 0 { // a compressed message of magic 0 or 1 has only its last offset
			resumeAt(h.BaseOffset)
		}
		end = pos + int64(len(batch))
		from = h.NextOffset()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("find the gaps of segment %020d: %w", s.base, err)
	}
	resumeAt(next)
	return gaps, nil
}

// SetHoles makes some results of [Segment.Gaps] count as corruption, in place of the earlier ones.
func (s *Segment) SetHoles(holes []Corruption) {
	s.content.update(func(f *contentInfo) { f.holes = holes })
	s.env.corruptions.Add(int64(len(holes)))
}

// Holes returns the holes in order. The caller must not change the result.
func (s *Segment) Holes() []Corruption { return s.content.load().holes }

// HasHoles reports whether the segment has a hole.
func (s *Segment) HasHoles() bool { return len(s.Holes()) > 0 }

// ContiguousUntil returns the position of the first hole after the batch at pos, but at most end.
func (s *Segment) ContiguousUntil(pos, end int64) int64 {
	return corruptionList(s.Holes()).goodUntil(pos, end)
}

// WithHoles merges the corrupt ranges and the holes of a segment. A hole next to corrupt bytes becomes a part of their
// range. The result may be the first argument.
func WithHoles(corrupt, holes []Corruption) []Corruption {
	if len(holes) == 0 {
		return corrupt
	}
	all := slices.Clone(corrupt)
	for _, h := range holes {
		if i := slices.IndexFunc(corrupt, func(c Corruption) bool { return c.Pos <= h.Pos && h.Pos <= c.End }); i >= 0 {
			all[i].From = min(all[i].From, h.From)
			all[i].To = max(all[i].To, h.To)
		} else {
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b Corruption) int { return cmp.Compare(a.Pos, b.Pos) })
	return all
}

// dropHoles forgets the holes that no batch follows after a truncation at pos.
func (s *Segment) dropHoles(pos int64) {
	if s.HasHoles() {
		kept := slices.DeleteFunc(slices.Clone(s.Holes()), func(h Corruption) bool { return h.Pos >= pos })
		s.content.update(func(f *contentInfo) { f.holes = kept })
	}
}
