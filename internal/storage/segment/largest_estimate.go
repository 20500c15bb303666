package segment

import (
	"errors"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
)

// EstimateLargest is like [Segment.LargestTimestamp], but for a segment without [Metadata] it may read only the end of
// the time index, as Kafka does, provided that the log has a scrub that will check it. The result is wrong only if the
// file was shortened by whole entries, or if its last timestamp is corrupt and still above the one before it.
// [Env.Corrections] changes when a check finds that out.
func (s *Segment) EstimateLargest() (int64, error) {
	s.LoadMetadata()
	f := s.current.load()
	if f.unused() && f.estimate == nil && s.env.DeferChecks && s.rolled() && !s.LacksIndexes() {
		if last, ok := s.closingEntry(); ok {
			f = s.current.update(func(f *fileSet) { f.estimate = &last.Timestamp })
		}
	}
	if f.largest == nil && f.estimate != nil {
		return *f.estimate, nil
	}
	return s.LargestTimestamp()
}

// closingEntry returns the last entry of the time index, if the seal confirms it, or if there is no seal and it is
// plausible. The index of an active segment is preallocated, so the entries that a crash has lost are zeros, which are
// out of order. All errors are left to the regular check.
func (s *Segment) closingEntry() (last index.TimeEntry, ok bool) {
	// LoadMetadata has adopted any valid metadata. If there is other metadata, the log has changed since it was stored.
	if _, outdated, _ := s.storedMetadata(); outdated || !s.Acquire() {
		return last, false
	}
	defer s.Release()
	// A separate handle, so that skipped segments do not displace others from the file cache.
	times := index.OpenTimeIndex(s.indexOptions(s.path(layout.TimeIndex), true))
	defer times.Close()
	last, ok, err := times.Last()
	if !ok || err != nil {
		return last, false
	}
	if seal, found := s.storedSeal(); found {
		size, modified, err := s.Stat()
		return last, err == nil && size == seal.SizeBytes && modified.UnixMilli() <= seal.VerifiedMs &&
			last == seal.Largest && len(seal.Corruption) == 0
	}
	if info, err := s.env.Files.FS().Stat(times.Name()); err != nil || info.Size()%index.TimeEntrySize != 0 {
		return last, false
	}
	return last, last.Offset < s.limit.Load() && last.Timestamp > 0 && checkTimeTail(times, 2) == nil
}

// Reaches reports whether the segment has a timestamp of at least ts.
//
// If a segment ends in old records, only a scan of all their headers can show that its time index has not lost its last
// entries. A lookup at or below the last entry does not depend on later ones, so it needs only the other checks.
func (s *Segment) Reaches(ts int64) (bool, error) {
	if s.defersChecks() {
		estimate, err := s.EstimateLargest()
		if err == nil && estimate >= ts {
			err = s.confirmEstimate()
		}
		if err != nil || s.indexCovers(ts) {
			return err == nil, err
		}
	}
	largest, err := s.LargestTimestamp()
	return largest >= ts, err
}

// indexCovers reports whether a lookup of ts may use indexes that have passed only confirmEstimate.
func (s *Segment) indexCovers(ts int64) bool {
	f := s.current.load()
	return f.estimateConfirmed && f.estimate != nil && *f.estimate >= ts
}

// confirmEstimate is like ensureEnds, but may leave out the batches after the last time index entry.
func (s *Segment) confirmEstimate() error {
	done := func() bool {
		f := s.current.load()
		return f.estimate == nil || f.estimateConfirmed
	}
	if done() {
		return nil
	}
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	if done() {
		return nil
	}
	err := s.checkFirstUse(toLastTimeEntry)
	if errors.Is(err, errStoppedAtLastEntry) {
		s.current.update(func(f *fileSet) { f.estimateConfirmed = true })
		return nil
	}
	return err
}
