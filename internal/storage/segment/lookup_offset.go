package segment

import (
	"cmp"
	"math"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
)

// Location describes the position and offsets of a batch in a segment.
type Location struct {
	Pos        int64
	SizeBytes  int64
	BaseOffset int64 // from the header; for a compressed batch of magic 0 or 1, that is its last offset
	LastOffset int64
}

// Find returns the first batch before the position end whose last offset is at least offset, or false if there is none.
// It reads at most about one index interval of the log. If the offset was lost to corruption, the error is a
// *record.CorruptError.
func (s *Segment) Find(offset, end int64) (Location, bool, error) {
	if err := s.lostError(offset); err != nil {
		return Location{}, false, err
	}
	if at, ok := s.findRecent(offset, end); ok {
		return at, true, nil
	}
	sc, err := s.seek(offset, end, scanOptions{noAdvice: true, intervals: 1, skipCorruption: true})
	if err != nil {
		return Location{}, false, err
	}
	defer sc.close()
	previous := sc.End() // the position of the last batch before offset, or of the start of the scan
	found := false
	for !found && sc.next() {
		found = sc.Header().LastOffset >= offset
		if !found {
			previous = sc.Pos()
		}
	}
	s.backend.noteScan(sc.Pos() - sc.entry.Pos)
	if sc.Err() == nil && (!found || sc.Header().BaseOffset > offset) {
		// No batch claims the offset. Either compaction removed it, or a header next to the gap is corrupt.
		sc.restart(previous, scanOptions{checksums: true, gaps: true, skipCorruption: true})
		found = sc.advanceTo(offset)
	}
	lost := s.lostError(offset) // the scan may have found new corruption
	if !found {
		return Location{}, false, cmp.Or(lost, sc.Err())
	}
	h := sc.Header()
	return Location{
		Pos: sc.Pos(), SizeBytes: int64(h.SizeBytes), BaseOffset: h.BaseOffset, LastOffset: h.LastOffset,
	}, true, lost
}

// blockOf returns the timestamp summary block that holds offset, or false if sum is nil or unreadable.
func (s *Segment) blockOf(sum *summary.Summary, offset int64) (block summary.Block, ok bool) {
	q := summary.Query{Earliest: math.MinInt64, Latest: math.MaxInt64, From: offset}
	s.summary.eachBlock(sum, q, math.MaxInt64, nil, func(b summary.Block) bool {
		block = b
		ok = true
		return false
	})
	return block, ok
}

// UpperBound returns the offset of the first offset index entry at or after a position, or false if there is none.
//
// If pos is exactly the position of the first entry, the result is the second entry, as in Kafka
// (AbstractIndex.binarySearch).
func (s *Segment) UpperBound(pos int64) (offset int64, ok bool, err error) {
	if err := s.ensureOffsetIndex(); err != nil {
		return 0, false, err
	}
	err = s.searchIndexes(func(f *fileSet) (err error) {
		offset, ok, err = upperBound(f.offsets, pos)
		return err
	})
	return offset, ok, err
}

func upperBound(offsets *index.OffsetIndex, pos int64) (int64, bool, error) {
	e, ok, err := offsets.LookupEnd(pos)
	if err != nil || !ok || e.Pos != pos {
		return e.Offset, ok, err
	}
	first, err := offsets.Entry(0)
	if err != nil || first != e {
		return e.Offset, true, err
	}
	if n, err := offsets.Len(); err != nil || n == 1 {
		return 0, false, err
	}
	e, err = offsets.Entry(1)
	return e.Offset, true, err
}
