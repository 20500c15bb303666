package segment

import (
	"math"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
)

const (
	// oneRequestBytes is the largest range of the log that a lookup downloads to avoid a second request.
	oneRequestBytes = 256 << 10
	// confirmBytes covers the batch headers between two offset index entries, at the default interval.
	confirmBytes = 8 << 10
	// maxWideBytes limits how much of a large index interval a lookup prefetches.
	maxWideBytes = 4 << 20
)

// searchTimeIndex finds the entries on both sides of the target. The second one bounds the scan, so that its bytes can
// be downloaded in one request.
func (s *RemoteSegment) searchTimeIndex(q summary.Query, end int64) (scanStart, error) {
	// Do not start at an entry with exactly the target timestamp. If its offset were too high, a later batch with the same
	// timestamp would wrongly confirm it.
	ts := q.Earliest
	if ts >= 0 {
		ts--
	}
	start, err := s.timeFloor(ts, q.From)
	if err != nil {
		return start, err
	}
	start.entry.mustBeReached = true

	next, hasNext, err := s.files().times.After(ts)
	switch {
	case err != nil:
		return start, err
	case hasNext && next.Offset >= start.offset:
		return s.prepareScan(start, next, q.Earliest, end)
	case hasNext && next.Offset < start.entry.Offset && !s.trusts(compared): // the entries are out of order
		return start, s.rebuildAndRestart(wrongTimeEntry(start.entry.TimeEntry))
	case !hasNext && start.entry.Timestamp == index.NoTimestamp && q.Earliest > index.NoTimestamp:
		if none, err := s.lacksTimestamps(); none || err != nil {
			return start.skipTo(math.MaxInt64), err
		}
	}
	return start, nil // the indexes give no upper bound, so the scan relies on read-ahead
}

// prepareScan downloads the bytes for a scan from start to the time index entry next, and returns where to begin.
//
// If the entries are far apart, it skips the gap, for which a local segment would use its timestamp summary. The second
// entry points to the batch that raised the largest timestamp. The largest timestamp was sampled at each offset index
// entry before that batch, and was still below the target. So the record is in the last index interval before that
// batch.
//
// For example, take the time index entries (100, 7) and (250, 90000), and a lookup of 200. If a batch far below offset
// 90000 had a timestamp above 100, the next offset index entry would have come with a time index entry for it.
func (s *RemoteSegment) prepareScan(start scanStart, next index.TimeEntry, target, end int64) (scanStart, error) {
	at, err := s.boundsOf(start, next.Offset)
	switch {
	case err != nil:
		return start, err
	case at.stop-at.start.Pos <= oneRequestBytes:
		return start, s.prefetchScan(at.start.Pos, at.stop)
	case at.near.Pos <= at.start.Pos: // the offset index has no entry to skip to
		before := float64(start.entry.Timestamp)
		after := float64(next.Timestamp)
		return start, s.prefetchWide(at, (float64(target)-before)/max(after-before, 1))
	}
	if err := s.prefetchScan(at.near.Pos, min(at.stop+confirmBytes, at.near.Pos+oneRequestBytes)); err != nil {
		return start, err
	}
	if safe, err := s.confirmSkip(start.entry.TimeEntry, next, at.near, end); !safe || err != nil {
		return start, err
	}
	return start.skipTo(at.near.Offset), nil
}

// scanBounds holds the unconfirmed positions that the offset index gives for a scan between two offsets.
type scanBounds struct {
	start index.OffsetEntry // where the scan begins
	// near is where a scan of the last index interval begins, but one entry further back. An index that filled up, or that
	// an old Kafka's cleaner wrote, can have an entry before the batch for which the maximum was not sampled.
	near index.OffsetEntry
	// The batch with the second offset begins at or before the position last, and ends at or before stop.
	last, stop int64
}

// boundsOf looks up the bounds of a scan that ends at the offset to. After an error, its two helpers do nothing more.
func (s *RemoteSegment) boundsOf(from scanStart, to int64) (at scanBounds, err error) {
	offsets := s.files().offsets
	lookup := func(offset int64) (e index.OffsetEntry) {
		if err == nil {
			e, _, err = offsets.LookupNear(offset, from.hint)
		}
		return e
	}
	after := func(offset int64) int64 {
		var e index.OffsetEntry
		var ok bool
		if err == nil {
			e, ok, err = offsets.After(offset)
		}
		if !ok {
			return s.meta.SizeBytes
		}
		return e.Pos
	}
	at.start = lookup(from.offset)
	at.near = lookup(lookup(to-1).Offset - 1)
	at.last = after(to - 1)
	at.stop = after(to)
	return at, err
}

// prefetchScan downloads the bytes [from, to) of the log, and as many after them as a scanner may have read ahead.
func (s *RemoteSegment) prefetchScan(from, to int64) error {
	return s.prefetch(layout.Log, from, to+min(to-from, readAheadBytes))
}

func (s *RemoteSegment) prefetchBatch(pos, end int64) error {
	return s.prefetch(layout.Log, pos, min(end, pos+trustedLengthBytes))
}

// maxPrefetchedInterval is 0, because a read beyond the downloaded range would be another request.
func (s *RemoteSegment) maxPrefetchedInterval() int64 { return 0 }

// prefetchWide handles index entries that are far apart. If the cause is large batches, the scan needs only their
// headers. Otherwise it needs all bytes up to the match, which is expected at the given fraction of the interval.
func (s *RemoteSegment) prefetchWide(at scanBounds, share float64) error {
	from := at.start.Pos
	span := min(at.last-at.start.Pos, maxWideBytes)
	h, ok, err := s.headerAt(from, s.meta.SizeBytes)
	if err != nil || !ok || h.SizeBytes > readAheadBytes {
		return err
	}
	return s.prefetchScan(from, from+int64(share*float64(span))+confirmBytes)
}

// confirmSkip reports whether the scan may begin at near. It rebuilds the indexes if a time entry is wrong.
func (s *RemoteSegment) confirmSkip(entry, next index.TimeEntry, near index.OffsetEntry, end int64) (bool, error) {
	if s.trusts(compared) {
		return true, nil
	}
	if entry.Timestamp != index.NoTimestamp {
		if err := s.confirmTimeEntry(entry); err != nil {
			return false, err
		}
	}
	if err := s.confirmTimeEntry(next); err != nil {
		return false, err
	}
	h, ok, err := s.headerAt(near.Pos, end)
	return ok && h.MaxTimestamp <= entry.Timestamp, err
}

// confirmTimeEntry checks that the batch to which e points has e's timestamp. If not, it rebuilds the indexes and
// returns errRestart.
func (s *RemoteSegment) confirmTimeEntry(e index.TimeEntry) error {
	size := s.meta.SizeBytes
	at, _, err := s.files().offsets.Lookup(e.Offset)
	if err == nil {
		err = s.prefetchScan(at.Pos, at.Pos+confirmBytes)
	}
	if err != nil {
		return err
	}
	sc, err := s.seek(e.Offset, size, scanOptions{pastClip: true, skipCorruption: true})
	if err != nil {
		return err
	}
	defer sc.close()
	for sc.next() {
		if h := sc.Header(); h.MaxTimestamp == e.Timestamp {
			return nil
		} else if h.LastOffset >= e.Offset || h.MaxTimestamp > e.Timestamp {
			break
		}
	}
	if err := sc.ioErr(); err != nil {
		return err
	}
	return s.rebuildAndRestart(wrongTimeEntry(e))
}

// lacksTimestamps reports whether no record has a timestamp, in which case the metadata holds the file's modification
// time. It confirms an empty time index against as many batches as one request returns.
func (s *RemoteSegment) lacksTimestamps() (bool, error) {
	if n, err := s.files().times.Len(); n > 0 || err != nil {
		return false, err
	}
	if s.trusts(compared) {
		return true, nil
	}
	if err := s.prefetchScan(0, oneRequestBytes); err != nil {
		return false, err
	}
	sc := s.scan(0, s.meta.SizeBytes, scanOptions{pastClip: true, skipCorruption: true})
	defer sc.close()
	for sc.End() < oneRequestBytes && sc.next() {
		if sc.Header().MaxTimestamp > record.NoTimestamp {
			return false, nil
		}
	}
	return true, sc.ioErr()
}
