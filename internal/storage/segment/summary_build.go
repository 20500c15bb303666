package segment

import (
	"errors"
	"math"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/summary"
	"tidemark/record"
)

// A segment gets its timestamp summary from whatever reads or writes all of its batches anyway: the appends, a
// recovery, a comparison or rebuild of the indexes, or the scrub (background verification). Only a lookup that hits a
// gap in the time index has the log read for that purpose alone.

// continueSummary loads the summary, or builds one for a small log. It must run before each change to the log, because
// the summary file no longer matches the log afterwards. The caller holds writer.mu.
func (s *Segment) continueSummary(size int64) {
	if s.loadSummary() == nil && size <= smallLogBytes {
		sum := summary.New(s.base)
		if s.summarize(sum, 0, size, true) == nil {
			s.setSummary(sum)
		}
	}
	s.summary.stored.Store(false)
}

// setSummary makes sum, which must cover every indexed batch, the segment's summary. The caller holds writer.mu.
func (s *Segment) setSummary(sum *summary.Summary) {
	s.summary.mu.Lock()
	defer s.summary.mu.Unlock()
	s.summary.current.Store(sum)
	s.summary.stored.Store(false)
}

// extendSummary accounts for an appended batch. The caller holds writer.mu.
func (s *Segment) extendSummary(b summary.Batch) {
	if sum := s.summary.current.Load(); sum != nil && sum.Add(b) {
		s.writeSummaryPages(sum)
	}
}

// truncateSummary updates the summary after the log was truncated to size bytes. The caller holds writer.mu.
func (s *Segment) truncateSummary(size int64) {
	sum := s.summary.current.Load()
	if sum == nil {
		return
	}
	pos, err := sum.Truncate(s.files().summary, size)
	if err == nil {
		err = s.summarize(sum, pos, size, true)
	}
	if err != nil {
		s.discardSummary(sum, err)
	}
}

// adoptSummary takes a summary of the first size bytes, and adds the batches that were appended since. The caller holds
// check.mu, which excludes truncations.
func (s *Segment) adoptSummary(sum *summary.Summary, size int64) error {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	return s.adoptSummaryLocked(sum, size)
}

func (s *Segment) adoptSummaryLocked(sum *summary.Summary, size int64) error {
	end, err := s.indexedSizeLocked()
	if err == nil {
		err = s.summarize(sum, size, end, false)
	}
	if err != nil {
		return err
	}
	s.setSummary(sum)
	s.summary.builtBytes.Add(end)
	if s.active.Load() {
		s.writeSummaryPages(sum)
	} else {
		s.storeSummaryLocked()
	}
	return nil
}

// catchUpBytes limits how much of the log adoptSummary reads to complete a summary while appends wait.
const catchUpBytes = 4 << 20

// draftSummary returns an empty summary that a pass over the headers in the first size bytes can fill. It returns nil
// if the summary would gain nothing, or if too much of the log would remain uncovered.
func (s *Segment) draftSummary(size int64) *summary.Summary {
	if size <= smallLogBytes || s.size.Load()-size > catchUpBytes || s.peekSummary() != nil {
		return nil
	}
	return summary.New(s.base)
}

// summarize adds the batches in [pos, end). If exact is true, it reads their records for the smallest timestamps.
func (s *Segment) summarize(sum *summary.Summary, pos, end int64, exact bool) error {
	if pos >= end {
		return nil
	}
	sc := s.scan(pos, end, scanOptions{gaps: true, mayBeTorn: true, whole: true})
	defer sc.close()
	for sc.next() {
		if !exact {
			sum.Add(summary.BatchOf(sc.Header(), sc.Pos()))
		} else if err := s.addExactly(sum, &sc); err != nil {
			return err
		}
	}
	return sc.ioErr()
}

// addExactly adds the scanner's batch with its smallest timestamp, which stays unknown if the records are bad.
func (s *Segment) addExactly(sum *summary.Summary, sc *scanner) error {
	b := summary.BatchOf(sc.Header(), sc.Pos())
	if b.Smallest == summary.Unknown {
		smallest, err := s.smallestOf(sc)
		if failed := new(record.ReadError); errors.As(err, &failed) {
			return batchlog.IgnoreCorruption(failed.Err)
		}
		if err == nil {
			b.Smallest = smallest
		}
	}
	sum.Add(b)
	return nil
}

func (s *Segment) smallestOf(sc *scanner) (int64, error) {
	it := iterators.Get().(*record.Iterator)
	defer func() { it.Close(); iterators.Put(it) }()
	if err := it.ResetTo(sc.Scanner(), s.env.decodeOptions()); err != nil {
		return 0, err
	}
	smallest := int64(math.MaxInt64)
	for it.Next() {
		smallest = min(smallest, it.Record().Timestamp)
	}
	return smallest, it.Err()
}

// summaryForLookup returns the summary for a lookup in the first end bytes that has hit a gap in the time index, or nil
// if the lookup must scan.
func (s *Segment) summaryForLookup(end int64) (*summary.Summary, error) {
	if sum := s.loadSummary(); sum != nil || !s.ownsNames() {
		return sum, nil
	}
	switch {
	case s.env.BuildLater != nil && end > inlineCheckBytes:
		s.BuildLater()
	case s.env.EagerSummaries || s.summary.scannedBytes.Load() >= end:
		return s.buildSummary(end)
	}
	return nil, nil
}

// buildSummary builds a missing summary from the headers in the first end bytes, and of the batches appended since.
func (s *Segment) buildSummary(end int64) (*summary.Summary, error) {
	s.check.mu.Lock()
	defer s.check.mu.Unlock()
	if sum := s.loadSummary(); sum != nil || s.disk.replaced.Load() { // another lookup was here first
		return sum, nil
	}
	sum := summary.New(s.base)
	if err := s.summarize(sum, 0, end, false); err != nil {
		return nil, err
	}
	s.summary.scannedBytes.Store(0)
	return sum, s.adoptSummary(sum, end)
}

// Summarized reports whether the segment is known not to need a new summary. It does no I/O.
func (s *Segment) Summarized() bool { return s.summary.sufficient.Load() }

// NeedsSummary reports whether the scrub should give an inactive segment a new summary, which [Segment.Recheck] does.
// It should if the segment has none, or if its summary lacks smallest timestamps and the log has to be read anyway.
func (s *Segment) NeedsSummary() (bool, error) {
	if s.Summarized() {
		return false, nil
	}
	if err := s.ensureTrust(endsChecked); err != nil { // loads the verification record, which Verified depends on
		return false, err
	}
	size, err := s.Size()
	if err != nil {
		return false, err
	}
	sum := s.peekSummary()
	needs := size > smallLogBytes && (sum == nil || !s.Verified() && !isExact(sum))
	s.summary.sufficient.Store(!needs)
	return needs, nil
}

// isExact reports whether there is a summary that includes all smallest timestamps.
func isExact(sum *summary.Summary) bool {
	if sum == nil {
		return false
	}
	smallest, _ := sum.Bounds()
	return smallest != summary.Unknown
}
