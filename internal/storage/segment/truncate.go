package segment

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/storage/batchlog"
)

// errReplaced stops a reader of a replaced segment from rebuilding the indexes of the new segment from the old log.
var errReplaced = errors.New("the segment was replaced by a truncation")

// TruncationPosition returns the position at which to truncate so that the log ends below offset. That is the start of
// the first batch that reaches offset, the start of the corruption in which offset was lost, or else end.
func (s *Segment) TruncationPosition(offset, end int64) (int64, error) {
	if err := s.ensureTrust(usable); err != nil { // a truncation relies on the time index too
		return 0, err
	}
	at, found, err := s.Find(offset, end)
	if found && err == nil {
		for _, d := range s.knownCorruption() {
			if d.From >= offset && d.Pos < at.Pos { // drop a corrupt range without offsets too, or the log would end in it
				return d.Pos, nil
			}
		}
		return at.Pos, nil
	}
	if c := batchlog.AsCorruption(err); c != nil && c.Pos >= 0 {
		return c.Pos, nil
	}
	return end, err
}

// Truncate truncates the log at pos, which [Segment.TruncationPosition] returned for offset, and makes the segment
// active. If a reader may still use the bytes after pos, call [Segment.Replace] instead.
func (s *Segment) Truncate(offset, pos int64) error {
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	if err := s.truncateFiles(offset, pos); err != nil {
		return err
	}
	return s.recomputeLargest(pos)
}

func (s *Segment) truncateFiles(offset, pos int64) error {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	s.check.inheritedSize.Store(s.inheritedBelow(pos))
	if err := s.truncateIndexes(offset); err != nil {
		return fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	if err := s.TruncateTail(pos); err != nil {
		return err
	}
	s.limit.Store(0)
	s.check.sealed.Store(false) // the next roll must store a new verification record
	s.resetWriter(offset, pos)
	return nil
}

// inheritedBelow returns the value of check.inheritedSize after a truncation at pos.
func (s *Segment) inheritedBelow(pos int64) int64 {
	if s.active.Load() {
		return min(s.check.inheritedSize.Load(), pos)
	}
	return pos
}

// truncateIndexes drops the entries from offset on, and makes the segment active.
func (s *Segment) truncateIndexes(offset int64) error {
	if err := s.writePendingTxns(); err != nil {
		return err
	}
	defer s.flush.dirty.Store(true)
	f := s.files()
	if err := f.offsets.Truncate(offset); err != nil {
		return err
	}
	if err := f.times.Truncate(offset); err != nil {
		return err
	}
	if s.has(HasTxn) {
		if err := f.txns.Truncate(offset); err != nil {
			return err
		}
	}
	if err := f.offsets.Grow(); err != nil {
		return err
	}
	s.active.Store(true)
	s.setPresent(HasIndex | HasTime)
	return f.times.Grow()
}

func (s *Segment) resetWriter(offset, size int64) {
	w := &s.writer
	if size == 0 {
		w.createdMs, w.firstTsKnown = s.env.Clock().UnixMilli(), false
	}
	w.appendPoint, w.preallocated = appendPoint{indexedTo: size, nextOffset: offset}, false
	s.setVerifiedFrom(size)
}

// recomputeLargest finds the largest timestamp after a truncation, from the last time index entry and the batches after
// it. The caller must not hold writer.mu, which the scan takes if the log now ends in corruption.
func (s *Segment) recomputeLargest(size int64) error {
	largest, _, err := s.files().times.Last()
	if err != nil {
		return err
	}
	start, _, err := s.files().offsets.Lookup(largest.Offset)
	if err != nil {
		return err
	}
	sc := s.scan(start.Pos, size, scanOptions{})
	defer sc.close()
	for sc.next() {
		if h := sc.Header(); h.LastOffset >= largest.Offset { // an earlier batch can only be newer if it is corrupt
			largest = larger(largest, h.MaxTimestamp, h.LastOffset)
		}
	}
	if err := sc.ioErr(); err != nil {
		return err
	}
	s.setLargest(largest)
	return nil
}

// Replace truncates a segment that readers still hold. A fetch may be sending the bytes after pos, so they must not
// change. Replace therefore copies the first pos bytes into a new file of the same name, and returns a new, active
// segment. The caller releases the old one.
//
// Readers keep the old .log file, but the index files pass to the new segment. A lookup in the old segment may fail
// or be wrong from now on, and must be repeated in the new one.
func (s *Segment) Replace(offset, pos int64) (*Segment, error) {
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	s.summary.beginChange(s, pos)
	if err := s.handOverFiles(pos); err != nil {
		return nil, fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	fresh := Open(s.env, s.base, s.cfg, PresentFiles(s.disk.present.Load()))
	fresh.inherit(s, pos)
	s.passSummary(fresh)
	fresh.summary.truncate(fresh, pos)
	if err := fresh.truncateIndexes(offset); err != nil {
		return nil, fmt.Errorf("truncate segment %020d: %w", s.base, err)
	}
	fresh.resetWriter(offset, pos)
	return fresh, fresh.recomputeLargest(pos)
}

// handOverFiles puts a copy of the first size bytes in the place of the log, and prepares the indexes for a new owner.
func (s *Segment) handOverFiles(size int64) error {
	if err := s.writePendingTxns(); err != nil {
		return err
	}
	f := s.files()
	name := f.log.Name()
	if err := s.copyLog(name+TemporarySuffix, 0, size); err != nil {
		return err
	}
	if _, err := f.log.Acquire(); err != nil { // the file is about to be unlinked, so it could not be reopened
		return err
	}
	s.disk.replaced.Store(true)
	if err := s.env.Files.FS().Rename(name+TemporarySuffix, name); err != nil {
		return err
	}
	return s.trimIndexes(f) // the new segment derives the number of entries from the size of each file
}

// inherit copies the results of all checks of the first size bytes from the old segment.
func (s *Segment) inherit(old *Segment, size int64) {
	s.check.level.Store(old.check.level.Load())
	s.check.corruptionAtBuild = old.check.corruptionAtBuild
	s.corruption.count.Store(old.corruption.count.Load())
	s.size.Store(size)
	s.check.inheritedSize.Store(old.inheritedBelow(size))
	s.check.inheritedEnd.Store(old.check.inheritedEnd.Load())
	list := slices.Clone(old.knownCorruption())
	s.corruption.list.Store(&list)
	s.corruption.holes.Store(old.corruption.holes.Load())
	s.dropCorruption(size)
	s.setVerified(0, min(old.verifiedPrefix(), size))
}
