package segment

import (
	"cmp"
	"math"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/record"
)

const (
	// oneRequestBytes is the length of log up to which a look-up would rather download than ask twice.
	oneRequestBytes = 256 << 10
	// confirmBytes holds the headers from an offset entry to the next one, at the default interval.
	confirmBytes = 8 << 10
)

// plan prepares the scan of a remote segment after step 1 has found entry. It returns the offset for step 2, and
// whether the scan must still confirm entry. It downloads the part of the log with the answer in one request.
//
// A remote segment has no summary, so it uses the following time index entry too, which names the batch that raised
// the maximum. The maximum was sampled at each offset index entry before that batch, and was still too old. So the
// answer lies in the last index interval before that batch, however far back entry lies.
func (l *timeLookup) plan(entry index.TimeEntry, doubtful bool) (from int64, unconfirmed bool, err error) {
	s := l.s
	from = max(entry.Offset, l.q.From)
	next, ok, err := s.files().times.After(l.q.Earliest)
	if err != nil {
		return 0, false, err
	}
	if entry.Timestamp == l.q.Earliest {
		next, ok = entry, true
	}
	if !ok && entry.Timestamp == index.NoTimestamp && l.q.Earliest > index.NoTimestamp {
		if timeless, err := s.isTimeless(); timeless || err != nil {
			return math.MaxInt64, false, err
		}
	}
	if !ok || next.Offset < from { // the indexes are blind, and the scan reads ahead
		return from, doubtful, nil
	}
	start, near, stop, err := s.around(from, next.Offset)
	if err != nil {
		return 0, false, err
	}
	if stop-start.Pos <= oneRequestBytes {
		return from, doubtful, s.prefetch(layout.Log, start.Pos, stop)
	}
	if near.Pos <= start.Pos { // large batches, or a wide interval
		return from, doubtful, s.prefetch(layout.Log, start.Pos, start.Pos+oneRequestBytes)
	}
	if err := s.prefetch(layout.Log, near.Pos, min(stop, near.Pos+oneRequestBytes)); err != nil {
		return 0, false, err
	}
	if sound, err := l.confirmLeap(entry, next, near); !sound || err != nil {
		return from, doubtful, err
	}
	return near.Offset, false, nil
}

// around returns the offset index entry for from, the one from which a scan meets every batch of the index interval
// with the offset to, and the position after that interval. It confirms nothing.
//
// near lies one entry further back than that interval. An index that ran full, or that an old Kafka's cleaner wrote,
// can have an offset entry before the batch with no sample of its own.
func (s *Segment) around(from, to int64) (start, near index.OffsetEntry, stop int64, err error) {
	offsets := s.files().offsets
	if start, _, err = offsets.Lookup(from); err != nil {
		return start, near, 0, err
	}
	if near, _, err = offsets.Lookup(to - 1); err != nil {
		return start, near, 0, err
	}
	if near, _, err = offsets.Lookup(near.Offset - 1); err != nil {
		return start, near, 0, err
	}
	after, ok, err := offsets.After(to)
	if !ok {
		return start, near, s.remote.SizeBytes, err
	}
	return start, near, after.Pos, err
}

// confirmLeap reports whether the scan may begin at near. It rebuilds the indexes if a time entry is wrong.
func (l *timeLookup) confirmLeap(entry, next index.TimeEntry, near index.OffsetEntry) (bool, error) {
	s := l.s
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
	h, ok, err := s.headerAt(near.Pos, l.end)
	return ok && h.MaxTimestamp <= entry.Timestamp, err
}

// confirmTimeEntry returns errAgain, after a rebuild, unless the first batch that reaches an entry has its timestamp.
func (s *Segment) confirmTimeEntry(e index.TimeEntry) error {
	size := s.remote.SizeBytes
	at, _, err := s.files().offsets.Lookup(e.Offset)
	if err == nil {
		err = s.prefetch(layout.Log, at.Pos, at.Pos+confirmBytes)
	}
	if err == nil {
		at, err = s.offsetFloor(e.Offset, size)
	}
	if err != nil {
		return err
	}
	sc := s.scan(at.Pos, size, scanOptions{pastCut: true})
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
	return cmp.Or(s.rebuild(wrongTimeEntry(e)), errAgain)
}

// isTimeless reports whether no record has a timestamp, so that the description has the time of the file instead.
func (s *Segment) isTimeless() (bool, error) {
	if n, err := s.files().times.Len(); n > 0 || err != nil {
		return false, err
	}
	h, ok, err := s.headerAt(0, s.remote.SizeBytes)
	return s.trusts(compared) || !ok || h.MaxTimestamp <= record.NoTimestamp, err
}

// remoteMax is MaxTimestamp for a remote segment. Afterwards [Segment.Largest] is exact.
func (s *Segment) remoteMax(end int64) (found Found, ok bool, err error) {
	for {
		trusted := s.trusts(compared)
		largest, err := s.largestBeforeCut(end)
		if err == nil && largest >= 0 {
			found, ok, err = s.OffsetForTime(largest, s.base, end, nil)
		}
		if err != nil {
			return Found{}, false, err
		}
		if trusted || largest < 0 || ok && found.Timestamp == largest {
			s.setLargest(index.TimeEntry{Timestamp: largest, Offset: s.base})
			return found, ok && largest >= 0, nil
		}
		if err := s.rebuild("no record has the largest timestamp"); err != nil {
			return Found{}, false, err
		}
	}
}

// largestBeforeCut takes the last time index entry before the cut, and the batches that the index had not sampled yet.
func (s *Segment) largestBeforeCut(end int64) (int64, error) {
	if timeless, err := s.isTimeless(); timeless || err != nil {
		return index.NoTimestamp, err
	}
	if !s.remote.Cut {
		return s.Largest()
	}
	start, err := s.offsetFloor(s.remote.Next-1, end)
	if err != nil {
		return 0, err
	}
	largest, _, err := s.files().times.Before(s.remote.Next)
	if err != nil {
		return 0, err
	}
	sc := s.scan(start.Pos, end, scanOptions{checksums: true})
	defer sc.close()
	for sc.next() {
		largest = larger(largest, sc.Header().MaxTimestamp, sc.Header().LastOffset)
	}
	return largest.Timestamp, sc.ioErr()
}
