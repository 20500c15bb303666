package segment

import (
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
