package segment

import (
	"cmp"
	"errors"
	"math"
	"sync"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Found is the result of a look-up by time.
type Found struct {
	Timestamp   int64 // ms
	Offset      int64
	LeaderEpoch int32 // of the record's batch; -1 if it has none
}

// Trace records the path of a look-up by time. If the look-up searches several segments, the entries are those of the
// last segment and the counters add up.
type Trace struct {
	TimeEntry      index.TimeEntry   // Timestamp is -1 if the time lies before the first entry
	OffsetEntry    index.OffsetEntry // where the scan of the log began
	BatchesScanned int               // headers read
	BatchesDecoded int               // batches whose records were read
	BytesScanned   int64

	// Blind says that Kafka's indexes did not lead to the answer within a short scan. If SummaryBlocks is 0 too, the
	// segment had no summary and the scan went on.
	Blind           bool
	SummaryBlocks   int   // blocks in the summary that was searched
	BlocksScanned   int   // blocks that could hold the answer and were read
	BlockPos        int64 // where the last of them begins
	SummarizedBytes int64 // read to build the summary, which only the first use does; not part of BytesScanned
}

// OffsetForTime returns the first record before the position end whose timestamp is at least ts and whose offset is
// at least from, or false if there is none. trace may be nil.
func (s *Segment) OffsetForTime(ts, from, end int64, trace *Trace) (found Found, ok bool, err error) {
	// 1. The time index names a batch. All batches before that one are older than ts.
	timeEntry, err := s.timeFloor(ts, end)
	if err != nil {
		return Found{}, false, err
	}
	// 2. The offset index gives a position at or shortly before that batch.
	offsetEntry, err := s.offsetFloor(max(timeEntry.Offset, from), end)
	if err != nil {
		return Found{}, false, err
	}
	// 3. The headers from there on show the first batch that is new enough.
	sc := s.scan(offsetEntry.Pos, end, scanOptions{})
	defer sc.close()
	for !ok && err == nil && sc.seek(from) {
		if sc.Header().MaxTimestamp >= ts {
			// 4. The record is in this batch, unless the batch is damaged or its matches all lie below from.
			found, ok, err = s.searchBatch(&sc, timeQuery{earliest: ts, latest: math.MaxInt64, from: from})
		}
	}
	if trace != nil {
		trace.TimeEntry, trace.OffsetEntry = timeEntry, offsetEntry
		trace.BatchesScanned += sc.Batches()
		trace.BatchesDecoded += sc.decoded
		trace.BytesScanned += sc.BytesRead()
	}
	return found, ok, cmp.Or(err, sc.ioErr())
}

// timeFloor returns the last time index entry at or below ts, or the start of the segment. Below the trust level
// compared, it confirms the entry with the log, and rebuilds the indexes if the entry is wrong.
func (s *Segment) timeFloor(ts, end int64) (index.TimeEntry, error) {
	if err := s.ensure(usable); err != nil {
		return index.TimeEntry{}, err
	}
	trusted := s.trusts(compared) // before the look-up, as in offsetFloor
	e, ok, err := s.files().times.Lookup(ts)
	if err != nil || !ok || trusted {
		return e, err
	}
	if right, err := s.confirmTimeEntry(e, end); err != nil || right {
		return e, err
	}
	if err := s.rebuild(wrongTimeEntry(e)); err != nil {
		return e, err
	}
	e, _, err = s.files().times.Lookup(ts)
	return e, err
}

// confirmTimeEntry reports whether the batch that an entry names has the entry's timestamp. An entry for a batch past
// end passes, because the caller may not read there.
func (s *Segment) confirmTimeEntry(e index.TimeEntry, end int64) (bool, error) {
	start, err := s.offsetFloor(e.Offset, end)
	if err != nil {
		return false, err
	}
	sc := s.scan(start.Pos, end, scanOptions{})
	defer sc.close()
	right := !sc.seek(e.Offset) || sc.Header().MaxTimestamp == e.Timestamp
	return right, sc.ioErr()
}

// timeQuery selects the records with a timestamp in [earliest, latest] and an offset of at least from.
type timeQuery struct{ earliest, latest, from int64 }

func (q timeQuery) matches(offset, timestamp int64) bool {
	return q.earliest <= timestamp && timestamp <= q.latest && offset >= q.from
}

// searchBatch returns the first record of the scanner's batch that matches q.
//
// A small batch is always decoded. A large batch gets time steps, but only on the second visit: building them decodes
// the whole batch, while a plain search stops at the match.
func (s *Segment) searchBatch(sc *scanner, q timeQuery) (Found, bool, error) {
	if !s.env.wantsTimeSteps(sc.Header()) {
		return s.decodeBatch(sc, q, nil)
	}
	slot, err := s.stepsSlot(sc)
	if err != nil {
		return Found{}, false, err
	}
	steps, visited := slot.load()
	if !visited {
		slot.storeVisit()
		return s.decodeBatch(sc, q, nil)
	}
	if steps == nil {
		var b stepsBuilder
		found, ok, err := s.decodeBatch(sc, q, &b)
		if b.complete {
			slot.store(&b)
		}
		return found, ok, err
	}
	timestamp, offset, ok := steps.first(q.earliest)
	if ok && !q.matches(offset, timestamp) {
		return s.decodeBatch(sc, q, nil) // the log starts after this step, and the next match need not be a step
	}
	s.env.Metrics.TimeStepSearches.Add(1)
	if !ok {
		return Found{}, false, nil
	}
	return sc.found(offset, timestamp), true, nil
}

// decodeBatch searches the records of the scanner's batch. A bad batch must not hide the records after it, so only
// I/O errors are returned. A batch with a wrong checksum is rejected as damage, and a batch that cannot be decoded is
// logged.
func (s *Segment) decodeBatch(sc *scanner, q timeQuery, steps *stepsBuilder) (Found, bool, error) {
	good, err := s.checksumOK(sc)
	if err != nil {
		return Found{}, false, err
	}
	if !good {
		sc.Reject(batchlog.WrongChecksum)
		return Found{}, false, nil
	}
	sc.decoded++
	found, ok, err := s.firstMatch(sc, q, steps)
	if ok || err == nil {
		return found, ok, nil
	}
	if failed := new(record.ReadError); errors.As(err, &failed) {
		return Found{}, false, failed.Err
	}
	s.env.Metrics.BadBatches.Add(1)
	s.env.Logger.Warn("look-up by time skipped a batch that cannot be decoded",
		"file", s.LogName(), "position", sc.Pos(), "offset", sc.Header().BaseOffset, "error", err)
	return Found{}, false, nil
}

var iterators = sync.Pool{New: func() any { return new(record.Iterator) }}

// firstMatch decodes records up to the first match. If steps is not nil, it continues to the end of the batch and adds
// every record to steps. It may then return both a match and an error.
func (s *Segment) firstMatch(sc *scanner, q timeQuery, steps *stepsBuilder) (found Found, ok bool, err error) {
	it := iterators.Get().(*record.Iterator)
	defer func() { it.Close(); iterators.Put(it) }()
	if err := it.ResetTo(sc.Scanner(), s.env.decodeOptions()); err != nil {
		return Found{}, false, err
	}
	for it.Next() {
		r := it.Record()
		if !ok && q.matches(r.Offset, r.Timestamp) {
			found, ok = sc.found(r.Offset, r.Timestamp), true
		}
		if steps != nil {
			steps.add(r.Offset, r.Timestamp)
		}
		if ok && (steps == nil || steps.tooLarge()) {
			return found, true, nil
		}
	}
	if steps != nil {
		steps.complete = it.Err() == nil && !steps.tooLarge()
	}
	return found, ok, it.Err()
}

func (sc *scanner) found(offset, timestamp int64) Found {
	return Found{Timestamp: timestamp, Offset: offset, LeaderEpoch: max(sc.Header().LeaderEpoch, -1)}
}
