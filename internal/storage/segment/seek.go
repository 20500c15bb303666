package segment

import (
	"cmp"
	"errors"
	"io/fs"
	"math"

	"tidemark/internal/storage/index"
)

// lastEntry makes a seek use the last entry of the offset index.
const lastEntry = math.MaxInt64

// seek returns a scanner over the bytes up to end that begins at or before the batch that holds offset. sc.entry is the
// offset index entry that it has used. If that entry does not match its batch, seek rebuilds the indexes. The caller
// closes the scanner, unless there is an error.
func (s *Segment) seek(offset, end int64, o scanOptions) (sc scanner, err error) {
	if s.env.Offline && !s.current.load().checked() { // a tool reads too little to gain from a check of the index
		if b, ok := s.blockOf(s.summary.load(s), offset); ok {
			sc = s.scan(b.Pos, end, o)
			sc.entry = index.OffsetEntry{Offset: b.From, Pos: b.Pos}
			return sc, nil
		}
	}
	if err := s.ensureOffsetIndex(); err != nil {
		return sc, err
	}
	err = s.searchIndexes(func(f *fileSet) error { return sc.openAt(s, f.offsets, offset, end, o) })
	// If even a rebuilt entry is wrong, the log itself has changed on disk, so scan it from the start.
	if _, wrong := errors.AsType[mismatchError](err); wrong {
		return s.scan(0, end, o), nil
	}
	return sc, err
}

// trySeek is like seek, but neither checks nor rebuilds the indexes, so it can be a part of a check.
func (s *Segment) trySeek(offset, end int64, o scanOptions) (sc scanner, err error) {
	_, err = s.useIndexes(func(f *fileSet) error { return sc.openAt(s, f.offsets, offset, end, o) })
	return sc, err
}

// openAt is the only function that starts a scan at an offset index entry. It always confirms the entry, because a scan
// from a wrong position would skip records, or mistake the bytes there for corruption.
func (sc *scanner) openAt(s *Segment, offsets *index.OffsetIndex, offset, end int64, o scanOptions) error {
	in, ok, err := floorInterval(offsets, offset, o.hint, s.knownCorruption())
	if err != nil {
		return err
	}
	e := in.OffsetEntry
	if ok && e.Pos <= 0 {
		return mismatchError(wrongOffsetEntry(e))
	}
	*sc = s.scan(e.Pos, end, o)
	sc.entry = e
	if err = sc.prefetchStart(min(in.End, end) - e.Pos); ok && err == nil {
		err = sc.confirmEntry()
	}
	if err != nil {
		sc.close()
	}
	return err
}

func (sc *scanner) confirmEntry() error {
	h, ok, err := sc.Peek() // shares its read with the scan
	if err == nil && (!ok || h.LastOffset != sc.entry.Offset) {
		return sc.s.confirmInexact(sc.entry)
	}
	return err
}

// floorInterval returns the interval of the last entry at or below offset that does not point into known corruption.
func floorInterval(offsets *index.OffsetIndex, offset int64, hint index.Hint, corrupt corruptionList,
) (in index.Interval, ok bool, err error) {
	for ; ; offset = in.Offset - 1 {
		if offset == lastEntry {
			in.OffsetEntry, ok, err = offsets.Last()
			in.End = math.MaxInt64
		} else {
			in, ok, err = offsets.IntervalOf(offset, hint)
		}
		if _, skip := corrupt.at(in.Pos); !ok || !skip {
			return in, ok, err
		}
	}
}

// confirmInexact accepts an entry if consecutive batches lead from its position to its offset. Older versions of Kafka
// wrote one entry for several batches that were appended together, with the position of the first and the last offset
// of the last.
func (s *Segment) confirmInexact(e index.OffsetEntry) error {
	size, err := s.Size()
	if err != nil {
		return err
	}
	sc := s.scan(min(e.Pos, size), size, scanOptions{pastClip: true})
	defer sc.close()
	if sc.advanceTo(e.Offset) {
		switch h := sc.Header(); {
		case h.LastOffset == e.Offset, sc.Pos() > e.Pos && h.BaseOffset <= e.Offset:
			return nil
		case CanEndEarly(h, e.Offset):
			return mismatchError(reasonRetained)
		}
	}
	return cmp.Or[error](sc.ioErr(), mismatchError(wrongOffsetEntry(e)))
}

// ensureOffsetIndex prepares for a lookup in the offset index, whose result the caller confirms. If possible it skips
// the check of the time index, which reads most of the log if timestamps stall.
func (s *Segment) ensureOffsetIndex() error {
	if !s.trusts(endsChecked) && s.defersChecks() {
		if _, err := s.useIndexes(hasOffsetEntries); err == nil {
			return nil
		}
	}
	return s.ensureUsable()
}

// hasOffsetEntries fails if every lookup would scan the log from its start.
func hasOffsetEntries(f *fileSet) error {
	if !f.has(HasIndex) {
		return fs.ErrNotExist
	}
	if last, _, err := f.offsets.Last(); err != nil || last.Pos > 0 {
		return err
	}
	return mismatchError(reasonEmpty)
}
