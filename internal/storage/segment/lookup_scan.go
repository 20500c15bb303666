package segment

import (
	"cmp"
	"errors"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
)

// scanRange is a part of the log that a timestamp lookup has chosen to scan.
type scanRange struct {
	pos, end  int64     // the batches to scan begin in [pos, end)
	next      int64     // the base offset that the next batch should have, or -1
	stopAtGap bool      // the scan returns errIndexGap if the record is not near pos
	entry     timeEntry // the time index entry that led to pos, if any
}

// lookupScan lets a lookup read past Segment.clip, the logical end of a remote segment, because the batch that confirms
// a time index entry may be there. If timestamps increase, the record is at the latest in the batch that begins the
// second index interval.
func lookupScan(hint index.Hint) scanOptions {
	return scanOptions{pastClip: true, hint: hint, intervals: 2, skipCorruption: true}
}

func (l *timeLookup) closeScanner(sc *scanner) {
	l.trace.BatchesScanned += sc.Batches()
	l.trace.BatchesDecoded += sc.decoded
	l.trace.BytesScanned += sc.BytesRead()
	sc.close()
}

// scanBlock scans a block of the timestamp summary. One read gets all of its batch headers.
func (l *timeLookup) scanBlock(b summary.Block) error {
	l.trace.BlocksScanned++
	l.trace.BlockPos = b.Pos
	sc := l.s.scan(b.Pos, l.end, lookupScan(index.Hint{})) // corruption can only be measured up to the next good batch
	defer l.closeScanner(&sc)
	if err := sc.adviseStart(); err != nil {
		return err
	}
	if err := sc.Scanner().Prefetch(summary.BlockBytes + record.HeaderSize); err != nil {
		return err
	}
	return l.scan(&sc, &scanRange{pos: b.Pos, end: b.End, next: b.From})
}

// scan reads the batch headers of a range until it finds the record, which it stores in l.match.
// Any batch that could match also checks r.entry, so a result never depends on an unconfirmed index entry.
func (l *timeLookup) scan(sc *scanner, r *scanRange) error {
	for sc.End() < r.end && sc.next() {
		h := sc.Header()
		expected := r.next
		r.next = h.NextOffset()
		if sc.Pos() > r.pos {
			expected = min(expected, h.BaseOffset) // the previous batch may have been rejected since
		}
		if !r.entry.check(&h, l.q.Earliest) {
			return l.reject(&r.entry)
		}
		if h.LastOffset >= l.s.clip && !r.entry.unconfirmed {
			break // the rest of this remote segment is not part of the log
		}
		newEnough := h.MaxTimestamp >= l.q.Earliest || l.s.hasDoubtfulTimestamp(&h)
		if newEnough && h.LastOffset >= l.q.From && !l.q.Skips(&h) {
			// The record is in this batch, unless the batch is corrupt or empty, or its matches are deleted.
			if found, ok, err := l.s.searchBatch(sc, l.q); ok || err != nil {
				if err := l.s.confirmHeader(&h, sc.Pos(), l.end, expected); err != nil {
					return err
				}
				l.match = match{TimestampOffset: found, ok: ok, batchPos: sc.Pos()}
				return err
			}
		}
		if sc.Pos() < r.end && sc.End() > r.end {
			// No intact batch crosses the end of a range. If this one is rejected, the scan resumes after the corruption.
			if _, err := sc.VerifyLast(); err != nil {
				return err
			}
		}
		if r.stopAtGap && inIndexGap(sc, r.pos) {
			return errIndexGap
		}
	}
	if r.entry.unconfirmed && r.entry.mustBeReached && sc.ioErr() == nil {
		return l.reject(&r.entry)
	}
	return sc.ioErr()
}

// maxWrongEntries lets a lookup try the existing time index and a rebuilt one, before it does without.
const maxWrongEntries = 2

// reject restarts the lookup after a wrong time index entry.
func (l *timeLookup) reject(e *timeEntry) error {
	if l.wrongEntries++; l.wrongEntries >= maxWrongEntries {
		return errRestart
	}
	return cmp.Or(l.s.rebuild(e.source, wrongTimeEntry(e.TimeEntry)), errRestart)
}

// timeEntry is a time index entry that a scan relies on. Index files have no checksums, and a wrong entry could make
// the scan begin after the record. So the scan confirms the entry.
type timeEntry struct {
	index.TimeEntry
	source      *fileSet // the set to rebuild if the entry is wrong
	unconfirmed bool     // the scan has not reached the batch that decides; see check
	// mustBeReached means that the entry is also wrong if the scan ends before its batch. A local segment does not need
	// this, because checkEnds has ruled out entries past the end of its log.
	mustBeReached bool
	// mustBeFirst means that the entry is also wrong if an earlier batch has its timestamp. That matters only if it is the
	// target timestamp, and the scan then begins at least one batch earlier. After a comparison, the checksums of the
	// index pages rule that out.
	mustBeFirst bool
}

// check takes the next header of a scan for the target timestamp, and returns false if it proves the entry wrong. The
// first batch that reaches the entry's offset or the target decides: it must have the entry's timestamp.
func (e *timeEntry) check(h *record.Header, target int64) bool {
	if e.unconfirmed && (h.LastOffset >= e.Offset || h.MaxTimestamp >= target) {
		e.unconfirmed = false
		return h.MaxTimestamp == e.Timestamp && (!e.mustBeFirst || h.LastOffset >= e.Offset)
	}
	return true
}

// maxIndexScanBytes is how far a lookup scans from an index entry before it switches to the summary. If timestamps
// increase, the record is within three index intervals, which is 12 KiB by default.
const maxIndexScanBytes = 16 << 10

// errIndexGap means that a scan has stopped after maxIndexScanBytes. It can be resumed.
var errIndexGap = errors.New("the record is far from the index entry")

// inIndexGap reports whether a scan that began at position start has read enough to justify switching to the summary.
// Skipping a few large batches does not count, because only their headers are read.
func inIndexGap(sc *scanner, start int64) bool {
	return min(sc.End()-start, sc.BytesRead()) > maxIndexScanBytes
}
