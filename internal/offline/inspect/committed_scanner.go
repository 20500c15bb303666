package inspect

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// openTxns holds the first offset of each open transaction, by producer.
type openTxns map[int64]int64

// holds reports whether a batch belongs to one of the open transactions.
func (o openTxns) holds(h record.Header) bool {
	first, open := o[h.ProducerID]
	return open && first <= h.BaseOffset
}

func (o openTxns) oldest() int64 {
	oldest := int64(math.MaxInt64)
	for _, first := range o {
		oldest = min(oldest, first)
	}
	return oldest
}

// txnScanner tracks the transactions of a log from a given offset. It reads only as far as each query requires, and
// queries must come in log order.
type txnScanner struct {
	start     int64
	inherited openTxns // transactions that were open at the start offset
	batches   *rawlog.Cursor
	marks     []layout.Undecided

	queried int64 // the offset of the latest query
	next    int64 // the offset after the batches that were read; math.MaxInt64 at the log end
	skipped bool  // corruption was skipped since the last batch
	open    openTxns
	oldest  int64                 // first offset of the oldest open transaction
	hidden  map[int64][]hiddenRun // by producer, ascending; only those that may still be queried
}

// hiddenRun is a range of offsets in which the batches of a producer must not be shown.
type hiddenRun struct {
	first, marker int64
	undecided     bool // the batch at marker is corrupt or missing, so the transaction may have been committed
}

func (r *outcomeReader) newScanner(start int64, inherited openTxns) *txnScanner {
	t := &txnScanner{start: start, inherited: inherited, marks: r.marks,
		next: start, open: openTxns{}, oldest: inherited.oldest(), hidden: map[int64][]hiddenRun{}}
	maps.Copy(t.open, inherited)
	note := func(rawlog.Corruption) error {
		t.skipped = true
		return nil
	}
	t.batches = rawlog.NewCursor(r.fs, r.segments, rawlog.Options{From: start, SkipDeleted: true, OnCorruption: note})
	return t
}

func (s *txnScanner) close() {
	if s != nil {
		s.batches.Close()
	}
}

// minSeekOffsets is the distance in offsets up to which a scanner reads ahead instead of seeking with the index.
const minSeekOffsets = 256

// skipTo forgets the transactions so far and continues at an offset, if that is far ahead.
func (s *txnScanner) skipTo(offset int64) {
	if offset-s.next <= minSeekOffsets {
		return
	}
	s.batches.SkipTo(offset)
	s.next = offset
	s.open = openTxns{}
	s.oldest = math.MaxInt64
	clear(s.hidden)
}

// stableAt reports whether every transaction that began at or before an offset has ended.
func (s *txnScanner) stableAt(offset int64) (bool, error) {
	err := s.readWhile(offset, func() bool { return min(s.next, s.oldest) <= offset })
	return s.oldest > offset, err
}

// outcome reads up to the marker that ends the transaction of a batch. It fails if that marker may be lost.
func (s *txnScanner) outcome(h record.Header) (visibility, error) {
	err := s.readWhile(h.BaseOffset, func() bool { return s.next <= h.BaseOffset || s.open.holds(h) })
	if err != nil || s.open.holds(h) {
		return batchUnstable, err
	}
	runs := s.hidden[h.ProducerID]
	for len(runs) > 0 && runs[0].marker < h.BaseOffset {
		runs = runs[1:]
	}
	if len(runs) == 0 {
		delete(s.hidden, h.ProducerID)
		return batchShown, nil
	}
	s.hidden[h.ProducerID] = runs
	switch run := runs[0]; {
	case run.first > h.BaseOffset:
		return batchShown, nil
	case run.undecided:
		return batchHidden, &undecidedError{run.first, run.marker}
	}
	return batchHidden, nil
}

// undecidedError says that the outcome of a transaction is unknown.
type undecidedError struct{ first, marker int64 }

func (e *undecidedError) Error() string {
	return fmt.Sprintf("the outcome of the transaction at offset %d is unknown, because its marker may be the corrupt or "+
		"missing batch at offset %d; run tidemark log verify, or read the uncommitted records too", e.first, e.marker)
}

func (s *txnScanner) readWhile(queried int64, undecided func() bool) error {
	for s.queried = queried; s.next != math.MaxInt64 && undecided(); {
		if !s.batches.Next() {
			s.next = math.MaxInt64
		} else if err := s.add(s.batches.Header(), s.batches.Batch); err != nil {
			return err
		}
	}
	return s.batches.Err()
}

// add applies the next batch: a marker ends the transaction of its producer, and a transactional batch may open one. It
// loads only batches that may be markers, which their size shows even if their flags are corrupt.
func (s *txnScanner) add(h record.Header, load func() ([]byte, error)) error {
	endsInGap := func(u layout.Undecided) bool { return s.next < u.To && u.To <= h.BaseOffset }
	if s.skipped || slices.ContainsFunc(s.marks, endsInGap) {
		s.endLost(s.next, h.BaseOffset)
	}
	s.next = h.NextOffset()
	s.skipped = false
	if len(s.open) > 0 && (h.IsControl() || h.SizeBytes == segment.MarkerBytes) {
		entry, err := load()
		if err != nil && !rawlog.IsCorruption(err) {
			return err
		}
		b, err := producerstate.BatchOf(h, entry)
		if err != nil || !record.ValidCRC(entry) {
			s.endLost(h.BaseOffset, h.BaseOffset+1)
			return nil
		}
		if b.Marker != nil { // compaction may have emptied the batch
			s.end(h.ProducerID, h.BaseOffset, b.Marker.Abort)
		}
	}
	if _, open := s.open[h.ProducerID]; !open && h.HasProducerID() && h.IsTransactional() && !h.IsControl() {
		s.open[h.ProducerID] = h.BaseOffset
		s.oldest = min(s.oldest, h.BaseOffset)
	}
	return nil
}

// endLost handles the corrupt or missing offsets [from, to). An entry of the transaction index proves an abort there.
// If any offset is left, it may have held the marker of each other open transaction, so their batches are undecided.
func (s *txnScanner) endLost(from, to int64) {
	unexplained := to - from
	for _, a := range s.batches.IndexedAborts(from, to) {
		if s.end(a.ProducerID, a.LastOffset, true) {
			unexplained--
		}
	}
	if unexplained <= 0 {
		return
	}
	for producer, first := range s.open {
		s.hidden[producer] = append(s.hidden[producer], hiddenRun{first: first, marker: from, undecided: true})
	}
	clear(s.open)
	s.oldest = math.MaxInt64
}

// end applies the marker at an offset, and reports whether the producer had an open transaction.
func (s *txnScanner) end(producer, marker int64, abort bool) bool {
	first, open := s.open[producer]
	if !open {
		return false
	}
	if abort && s.queried < marker {
		s.hidden[producer] = append(s.hidden[producer], hiddenRun{first: first, marker: marker})
	}
	delete(s.open, producer)
	if first == s.oldest {
		s.oldest = s.open.oldest()
	}
	return true
}
