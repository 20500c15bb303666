package segment

import (
	"errors"
	"math"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
)

// This file chooses the byte ranges that a timestamp lookup scans, from the indexes or from the timestamp summary. The
// ranges are read in lookup_scan.go.

// scanStart is the result of a search in the time index.
type scanStart struct {
	offset int64      // no batch that ends before this offset holds the result
	hint   index.Hint // where the offset index has that offset
	entry  timeEntry
}

// searchTimeIndex starts one offset early if the entry has exactly the target timestamp and was never compared with the
// log. Such an entry could point to a later batch with the same timestamp, and the lookup would miss the first record.
func (s localSegment) searchTimeIndex(q summary.Query, _ int64) (scanStart, error) {
	start, err := s.timeFloor(q.Earliest, q.From)
	if e := &start.entry; e.unconfirmed && e.Timestamp == q.Earliest && e.source.level < compared {
		start.offset = max(start.offset-1, s.base)
		e.mustBeFirst = true
	}
	return start, err
}

// timeFloor starts a scan at the last time index entry at or below ts, but not before the given offset. An entry
// holds the largest timestamp so far and points to the first batch that has it, so all earlier batches are older than
// ts.
//
// For example, with the entries (100, 7) and (250, 19), a lookup of 200 starts at the batch that holds offset 7.
func (s *Segment) timeFloor(ts, from int64) (scanStart, error) {
	if !s.indexCovers(ts) {
		if err := s.ensureUsable(); err != nil {
			return scanStart{}, err
		}
	}
	var start scanStart
	err := s.searchIndexes(func(f *fileSet) (err error) {
		start, err = f.timeFloor(ts, from)
		return err
	})
	return start, err
}

func (f *fileSet) timeFloor(ts, from int64) (scanStart, error) {
	e, hint, ok, err := f.times.LookupInOrder(ts)
	start := scanStart{offset: e.Offset, hint: hint, entry: timeEntry{TimeEntry: e, source: f, unconfirmed: ok}}
	if e.Offset < from {
		start = start.skipTo(from)
	}
	return start, err
}

// scanFrom scans the range that the indexes give, which begins at sc and has no known end. The record is usually a
// few batches away. But the time index gets no entries while timestamps stall or go backward, so a scan that runs into
// such a gap switches to the summary.
func (l *timeLookup) scanFrom(sc *scanner, entry timeEntry) error {
	r := scanRange{pos: sc.End(), end: math.MaxInt64, next: -1, stopAtGap: l.end > smallLogBytes, entry: entry}
	if r.pos == 0 {
		r.next = l.s.base
	}
	if err := l.scan(sc, &r); !errors.Is(err, errIndexGap) {
		return err
	}

	l.trace.IndexGap = true
	l.s.summary.noteGap(0)
	if done, err := l.searchSummary(); done || err != nil {
		return err
	}

	// Without a summary, the scan continues as it does in Kafka. Its cost counts toward building one.
	r.stopAtGap = false
	sc.opts.whole = l.s.defersChecks()
	err := l.scan(sc, &r)
	l.s.summary.noteGap(sc.End() - r.pos)
	return err
}

// trySummaryFirst searches an existing summary if that is likely to be faster than the indexes. It reports whether it
// did.
func (l *timeLookup) trySummaryFirst() (done bool, err error) {
	s := l.s
	if !s.indexCovers(l.q.Earliest) {
		if err := s.ensureEnds(); err != nil {
			return false, err
		}
	}
	slowIndexes := s.summary.needed() || // an earlier lookup ran into a gap
		l.q.From > s.base || // the time index may describe deleted records
		!s.current.load().checked() && !s.defersChecks() // the indexes would have to be checked against the log first
	if !slowIndexes || l.end <= smallLogBytes || s.summary.load(s) == nil {
		return false, nil
	}
	if done, err := l.searchSummary(); !done || err != nil {
		return false, err
	}
	return true, s.searchIndexes(l.traceIndexes)
}

// traceIndexes records where the indexes would have led a lookup that has not used them.
func (l *timeLookup) traceIndexes(f *fileSet) error {
	start, err := f.timeFloor(l.q.Earliest, l.q.From)
	if err != nil {
		return err
	}
	t := l.trace
	t.TimeEntry = start.entry.TimeEntry
	t.OffsetEntry, _, err = f.offsets.LookupNear(start.offset, start.hint)
	stop := l.end
	if l.match.ok {
		stop = t.BlockPos
	}
	t.IndexGap = stop-t.OffsetEntry.Pos > maxIndexScanBytes
	return err
}

// maxSummaryFailures lets a lookup try the existing summary and one that it builds, before it falls back to a plain
// scan.
const maxSummaryFailures = 2

// searchSummary scans the blocks that can hold the result. The summary has the largest timestamp of each 16 KiB block,
// so that is one block, or two if the log starts inside the first. It returns false if no summary is available.
func (l *timeLookup) searchSummary() (done bool, err error) {
	if l.summaryFailures >= maxSummaryFailures {
		return false, nil
	}
	sum, err := l.s.summaryForLookup(l.end)
	if sum == nil || err != nil {
		return false, err
	}
	l.s.env.Metrics.SummarySearches.Add(1)
	intact := l.s.summary.eachBlock(sum, l.q, l.end, nil, func(b summary.Block) bool {
		err = l.scanBlock(b)
		return err == nil && !l.match.ok
	})
	if !intact {
		l.summaryFailures++
		return false, errRestart
	}
	l.trace.SummaryBlocks = sum.Blocks()
	return true, err
}

// TraceEntry returns the last offset index entry at or below offset, to explain a [Segment.Find] that has just run.
func (s *Segment) TraceEntry(offset int64) (e index.OffsetEntry, err error) {
	err = s.searchIndexes(func(f *fileSet) (err error) {
		e, _, err = f.offsets.Lookup(offset)
		return err
	})
	return e, err
}

// skipTo returns a later start, from which the scan no longer confirms the entry.
func (start scanStart) skipTo(offset int64) scanStart {
	start.offset = offset
	start.hint = index.Hint{}
	start.entry.unconfirmed = false
	return start
}
