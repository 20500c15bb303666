package segment

import (
	"cmp"
	"errors"
	"math"
	"os"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/summary"
	"tidemark/record"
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
	start, err := s.offsetFloor(offset, end)
	if err != nil {
		return Location{}, false, err
	}
	sc := s.scan(start.Pos, end, scanOptions{})
	defer sc.close()
	if err := sc.anchor(start); err != nil {
		return Location{}, false, err
	}
	previous, found := sc.End(), false
	for !found && sc.next() {
		if found = sc.Header().LastOffset >= offset; !found {
			previous = sc.Pos()
		}
	}
	s.backend.noteScan(sc.Pos() - start.Pos)
	if sc.Err() == nil && (!found || sc.Header().BaseOffset > offset) {
		// No batch claims the offset. Either compaction removed it, or a header next to the gap is corrupt.
		sc.restart(previous, scanOptions{checksums: true, gaps: true})
		found = sc.seek(offset)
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

// anchor moves a new scanner from the index entry e to an earlier one, unless e matches its batch exactly. Either may
// have been corrupted since they were compared, and only the preceding batch shows that a base offset is too low.
func (sc *scanner) anchor(e index.OffsetEntry) (err error) {
	for exact := true; e.Pos != 0; exact = false {
		if e.Pos > 0 {
			h, ok, err := sc.Peek()
			if err != nil || ok && (h.LastOffset == e.Offset || !exact && h.LastOffset < e.Offset) {
				return err
			}
		}
		if e, _, err = sc.s.files().offsets.Lookup(e.Offset - 1); err != nil {
			return err
		}
		sc.restart(e.Pos, sc.opts)
	}
	return nil
}

// offsetFloor returns the last offset index entry at or below offset, or the start of the segment. Unless the index is
// fully trusted, it checks the entry against the log, and rebuilds the indexes if the entry is wrong.
func (s *Segment) offsetFloor(offset, end int64) (index.OffsetEntry, error) {
	if s.env.Offline && !s.trusts(usable) { // a tool reads too little to gain from a check of the index
		if b, ok := s.blockOf(s.summary.load(s), offset); ok {
			return index.OffsetEntry{Offset: b.From, Pos: b.Pos}, nil
		}
	}
	if err := s.ensureOffsetIndex(); err != nil {
		return index.OffsetEntry{}, err
	}
	trusted := s.trusts(compared) // load this first: a concurrent rebuild does not fix an entry already read
	e, ok, err := searchIndex(s, s.files().offsets.Lookup, offset)
	if err != nil || !ok || trusted {
		return e, err
	}
	problem, err := s.backend.confirmOffsetEntry(e, end)
	if err != nil || problem == "" {
		return e, err
	}
	if err := s.rebuild(problem); err != nil {
		return e, err
	}
	e, _, err = s.files().offsets.Lookup(offset)
	return e, err
}

// blockOf returns the timestamp summary block that holds offset, or false if sum is nil or unreadable.
func (s *Segment) blockOf(sum *summary.Summary, offset int64) (block summary.Block, ok bool) {
	q := summary.Query{Earliest: math.MinInt64, Latest: math.MaxInt64, From: offset}
	s.summary.eachBlock(sum, q, math.MaxInt64, nil, func(b summary.Block) bool {
		block, ok = b, true
		return false
	})
	return block, ok
}

// confirmOffsetEntry accepts a batch that ends before the entry's offset, but not after it. Older versions of Kafka
// wrote one entry for several batches that were appended together, with the position of the first and the last offset
// of the last.
func (s localSegment) confirmOffsetEntry(e index.OffsetEntry, end int64) (problem string, err error) {
	if e.Pos >= end && e.Pos < s.size.Load() {
		return "", nil // the caller reads nothing there
	}
	h, ok, err := s.headerAt(e.Pos, end)
	if !ok || h.LastOffset < s.base {
		return wrongOffsetEntry(e), err
	}
	return offsetEntryProblem(e, h), nil
}

// UpperBound returns the offset of the first offset index entry at or after a position, or false if there is none.
//
// If pos is exactly the position of the first entry, the result is the second entry, as in Kafka
// (AbstractIndex.binarySearch).
func (s *Segment) UpperBound(pos int64) (int64, bool, error) {
	if err := s.ensureOffsetIndex(); err != nil {
		return 0, false, err
	}
	offsets := s.files().offsets
	e, ok, err := searchIndex(s, offsets.LookupEnd, pos)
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

// End finds the end of the log before the position end, by a scan from the last index entry. It returns the offset and
// the position after the last good batch, or after known corruption that follows that batch. If the remaining bytes are
// not a good batch, corruption is the *record.CorruptError that says why.
//
// End verifies the checksum of the last batch, because the log end offset comes from its header.
func (s *Segment) End(end int64) (next, pos int64, corruption, err error) {
	if err := s.ensureTrust(endsChecked); err != nil {
		return 0, 0, nil, err
	}
	return s.scanEnd(end)
}

// QuickEnd is like End, for a reader that may never need the segment again. It skips the check of the time index, which
// may have to read every batch header.
func (s *Segment) QuickEnd(end int64) (next, pos int64, err error) { return s.backend.quickEnd(end) }

func (s localSegment) quickEnd(end int64) (next, pos int64, err error) {
	if s.hasValidOffsetEnd(end) {
		if next, pos, corruption, err := s.scanEnd(end); corruption == nil {
			return next, pos, err
		}
	}
	next, pos, _, err = s.End(end)
	return next, pos, err
}

func (s *Segment) scanEnd(end int64) (next, pos int64, corruption, err error) {
	last, _, err := s.files().offsets.Last()
	if err != nil {
		return 0, 0, nil, err
	}
	sc := s.scan(last.Pos, end, scanOptions{mayBeTorn: true})
	defer sc.close()
	sc.readTo(end)
	if err := sc.ioErr(); err != nil {
		return 0, 0, nil, err
	}
	next, _ = sc.NextOffset()
	rejected, err := sc.VerifyLast()
	if rejected {
		next, err = s.nextOffsetAt(sc.End())
	}
	return next, sc.End(), sc.Err(), err
}

// Batches calls fn for every batch before the position end, starting with the one that holds or follows the given
// offset. It skips corruption, and stops at the first error from fn.
func (s *Segment) Batches(from, end int64, fn BatchFunc) error {
	return s.batches(from, end, scanOptions{}, fn)
}

// VerifiedBatches is like [Segment.Batches], but verifies each batch first. Use it to derive state that is kept.
func (s *Segment) VerifiedBatches(from, end int64, fn BatchFunc) error {
	return s.batches(from, end, scanOptions{checksums: true, gaps: true}, fn)
}

func (s *Segment) batches(from, end int64, o scanOptions, fn BatchFunc) error {
	start, err := s.offsetFloor(from, end)
	if err != nil {
		return err
	}
	sc := s.scan(start.Pos, end, o)
	defer sc.close()
	load := sc.Batch
	for sc.seek(from) {
		if err := fn(sc.Header(), load); err != nil {
			return err
		}
	}
	return sc.ioErr()
}

// ScanNextOffset returns the offset after the last batch of a .log file that is not open as a segment, or base if the
// file has no batch. It stops at corruption or an unreadable sector. If the last batch has a wrong checksum, only its
// first offset counts.
func ScanNextOffset(files *filecache.Cache, name string, base int64) (int64, error) {
	f := files.File(name, os.O_RDONLY)
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	sc := record.NewScanner(FillUnreadable(f), 0, size)
	sc.File = name
	last := size
	for sc.Next() {
		last = sc.Pos()
	}
	next, scanErr := base, batchlog.IgnoreCorruption(sc.Err())
	if sc.Reset(FillUnreadable(f), last, size); sc.Next() {
		var intact bool
		next = sc.Header().BaseOffset + 1
		if intact, err = sc.ValidCRC(); intact {
			next = sc.Header().NextOffset()
		}
	}
	return next, errors.Join(scanErr, batchlog.IgnoreCorruption(sc.Err()), err, f.Close())
}
