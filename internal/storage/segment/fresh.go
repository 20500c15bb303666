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

// freshState is empty until the first append, because most segments are only read.
type freshState struct{ appends atomic.Pointer[lastAppends] }

type lastAppends struct {
	// marks holds two recent appends, the older one first. They are at least half of freshAge apart, so every batch
	// stays fresh for at least that long.
	marks  [2]appendMark
	recent *recentBatches
}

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
	if a := f.appends.Load(); a == nil {
		f.appends.Store(&lastAppends{[2]appendMark{mark, mark}, new(recentBatches)})
	} else if !a.marks[1].within(freshAge/2, now) {
		f.appends.Store(&lastAppends{[2]appendMark{a.marks[1], mark}, a.recent})
	}
	f.forgetBatches(pos)
}

// noteBatches records the locations of appended batches.
func (f *freshState) noteBatches(batches []Batch) {
	if a := f.appends.Load(); a != nil {
		a.recent.add(batches)
	}
}

// forgetBatches drops at least the locations from pos on.
func (f *freshState) forgetBatches(pos int64) {
	if a := f.appends.Load(); a != nil {
		a.recent.invalidate(pos)
	}
}

// isFresh reports whether all batches from pos on are fresh.
func (s *Segment) isFresh(pos int64) bool {
	appends := s.fresh.appends.Load()
	if appends == nil || s.size.Load()-pos > freshBytes {
		return false
	}
	now := s.env.Clock()
	for _, m := range appends.marks {
		if m.pos <= pos && m.within(freshAge, now) {
			return true
		}
	}
	return false
}
