package segment

import (
	"sync/atomic"
	"time"
)

// A batch is fresh if it was appended within freshAge and lies in the last freshBytes of its segment. The append has
// verified it, and it is still in the page cache, so reads do not verify it again.
const (
	freshAge   = 2 * time.Second
	freshBytes = 32 << 20
)

// freshState holds two recent appends, the older one first. They are at least half of freshAge apart, so every batch
// stays fresh for at least that long.
type freshState struct{ marks atomic.Pointer[[2]appendMark] }

// appendMark states that the bytes from pos on were written at or after a time. A truncation leaves that true.
type appendMark struct {
	pos  int64
	time time.Time
}

func (m appendMark) within(limit time.Duration, now time.Time) bool {
	age := now.Sub(m.time)
	return 0 <= age && age < limit
}

// noteAppend records an append at pos. Only the writer calls it.
func (f *freshState) noteAppend(pos int64, now time.Time) {
	mark := appendMark{pos, now}
	if marks := f.marks.Load(); marks == nil {
		f.marks.Store(&[2]appendMark{mark, mark})
	} else if !marks[1].within(freshAge/2, now) {
		f.marks.Store(&[2]appendMark{marks[1], mark})
	}
}

// isFresh reports whether all batches from pos on are fresh.
func (s *Segment) isFresh(pos int64) bool {
	marks := s.fresh.marks.Load()
	if marks == nil || s.size.Load()-pos > freshBytes {
		return false
	}
	now := s.env.Clock()
	for _, m := range marks {
		if m.pos <= pos && m.within(freshAge, now) {
			return true
		}
	}
	return false
}
