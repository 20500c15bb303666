package segment

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/index"
)

// checkExtent says how far checkEnds reads.
type checkExtent uint8

const (
	toEndOfLog checkExtent = iota
	// toLastTimeEntry ends the check with errStoppedAtLastEntry if it has passed so far, and much of the log is left.
	toLastTimeEntry
)

var errStoppedAtLastEntry = errors.New("the batches after the last time index entry were not read")

// checkEnds is the quick check for the trust level endsChecked. It looks for the usual results of a crash: an index
// that is missing, ends in zeros, or does not end where the log does. It returns the problem, or "" if there is none.
func (s *Segment) checkEnds(extent checkExtent) (string, error) {
	if s.current.load().mustRebuild {
		return reasonRolled, nil
	}
	if !s.has(HasIndex) {
		return "the offset index is missing", nil
	}
	if !s.has(HasTime) {
		return "the time index is missing", nil
	}
	if err := errors.Join(s.checkOffsetOrder(), s.checkTimeOrder()); err != nil {
		return "", err
	}
	size, err := s.Size()
	if err != nil {
		return "", err
	}
	e, problem, err := s.checkLastOffsetEntry(size)
	if problem != "" || err != nil {
		return problem, err
	}
	return s.checkLastBatches(e, size, extent)
}

// checkLastOffsetEntry returns the last offset index entry, and confirms it with its batch. An empty index is a problem
// only in a log of more than fullCheckBytes.
func (s *Segment) checkLastOffsetEntry(size int64) (e index.OffsetEntry, problem string, err error) {
	e, ok, err := s.files().offsets.Last()
	switch {
	case err != nil || !ok && size <= fullCheckBytes:
		return e, "", err
	case !ok:
		return e, reasonEmpty, nil
	}
	sc, err := s.trySeek(lastEntry, size, scanOptions{skipCorruption: true})
	if err == nil {
		sc.close()
	}
	return e, "", err
}

// hasValidOffsetEnd is the part of checkEnds that concerns the offset index.
func (s *Segment) hasValidOffsetEnd(size int64) bool {
	if !s.has(HasIndex) || s.checkOffsetOrder() != nil {
		return false
	}
	_, problem, err := s.checkLastOffsetEntry(size)
	return problem == "" && err == nil
}

// checkLastBatches reads the headers from the last time index entry to the end of the log. That entry must match its
// batch, no other batch may be newer unless its offset is too large for an entry, and neither index may contain an
// offset past the log. If all is well, it caches the largest timestamp.
//
// If timestamps stall, the scan can cover most of the log. Only those headers or a timestamp summary can show that the
// time index has not lost its last entries, which would make lookups skip the segment and retention delete it early.
func (s *Segment) checkLastBatches(lastOffsetEntry index.OffsetEntry, size int64, extent checkExtent) (string, error) {
	f := s.files()
	last, hasEntry, err := f.times.Last()
	if err != nil {
		return "", err
	}
	// Begin at the last time index entry, or at the last offset index entry if that comes first. Without a time index
	// entry, read the whole log, unless the summary shows that it has no timestamps.
	from := last.Offset
	if from >= lastOffsetEntry.Offset ||
		!hasEntry && lastOffsetEntry.Pos > smallLogBytes && s.hasNothingAfter(last.Timestamp) {
		from = lastEntry
	}
	sc, err := s.trySeek(from, size, scanOptions{mayBeTorn: true, whole: !s.summary.hasFile(), skipCorruption: true})
	if err != nil {
		return "", err
	}
	defer sc.close()
	largest := last
	reached := !hasEntry // the scan has seen the batch that the entry points to
	for sc.next() {
		h := sc.Header()
		largest = larger(largest, h.MaxTimestamp, h.LastOffset)
		switch {
		case !reached && h.LastOffset < last.Offset:
			if h.MaxTimestamp > last.Timestamp { // only the checksum shows whether the header or the entry is wrong
				return wrongTimeEntry(last), nil
			}
		case !reached:
			reached = true
			if h.MaxTimestamp != last.Timestamp {
				return wrongTimeEntry(last), nil
			}
			switch {
			case lastOffsetEntry.Pos-sc.End() <= smallLogBytes:
			case s.hasNothingAfter(last.Timestamp):
				sc.Resume(lastOffsetEntry.Pos, size) // the summary has ruled out a newer batch in between
			case extent == toLastTimeEntry:
				return "", errStoppedAtLastEntry
			}
		case h.MaxTimestamp > last.Timestamp && s.CanHold(h.LastOffset):
			return fmt.Sprintf("timestamp %d is newer than the last time index entry (%d, %d)",
				h.MaxTimestamp, last.Timestamp, last.Offset), nil
		}
	}
	if hasEntry && sc.Batches() == 0 {
		return "the last time index entry lies past the end of the log", nil
	}
	if err := sc.ioErr(); err != nil {
		return "", err
	}
	// An entry past the log would put the next append out of order. If the log ends in corruption, the entry may be right.
	highest := max(last.Offset, lastOffsetEntry.Offset)
	if sc.Err() == nil && sc.Batches() > 0 && highest > sc.Header().LastOffset {
		return fmt.Sprintf("an index entry for offset %d lies past the end of the log", highest), nil
	}
	s.setLargest(largest)
	return "", nil
}

// hasNothingAfter reports whether the summary shows that no record is newer than ts.
func (s *Segment) hasNothingAfter(ts int64) bool {
	sum := s.summary.peek(s)
	if sum == nil {
		return false
	}
	_, largest := sum.Bounds()
	return largest <= ts
}
