package segment

import (
	"fmt"
	"math"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// txnCheck walks the transaction index alongside the markers in the log.
type txnCheck struct {
	txns    []index.AbortedTxn
	next    int    // index of the first entry whose marker the check has not passed
	problem string // the first mismatch found, or ""

	segment *Segment
	open    OpenTxns // open transactions according to the batches of this segment
	earlier OpenTxns // open transactions at the start of this segment; loaded on demand
	starts  txnStarts
}

// OpenTxns holds, by producer id, whether transactional records have followed the producer's last marker.
type OpenTxns map[int64]bool

// Add updates o with the next batch of a log.
func (o OpenTxns) Add(h record.Header) {
	if h.IsTransactional() && (h.IsControl() || h.Count > 0) {
		o[h.ProducerID] = !h.IsControl()
	}
}

// txnStarts tracks where the current transaction of each producer can have begun.
//
// For example, a producer has a marker at offset 20, and its next batch begins at 25. The entry for its next abort must
// then have a first offset from 21 to 25. A lower one would hide records of the previous transaction, and a higher one
// would expose the batch at 25.
type txnStarts struct {
	next   int64                 // the base offset that the next batch has unless there is a gap
	bounds map[int64]startBounds // by producer id
}

type startBounds struct{ lowest, highest int64 }

// advanceTo forgets everything at a gap, which may have held markers and records.
func (s *txnStarts) advanceTo(h record.Header) {
	if h.BaseOffset != s.next {
		clear(s.bounds)
	}
	s.next = h.NextOffset()
}

func (s *txnStarts) add(h record.Header) {
	if !h.IsTransactional() {
		return
	}
	if s.bounds == nil {
		s.bounds = map[int64]startBounds{}
	}
	switch b, known := s.bounds[h.ProducerID]; {
	case h.IsControl():
		s.bounds[h.ProducerID] = startBounds{h.NextOffset(), math.MaxInt64}
	case h.Count > 0 && (!known || h.BaseOffset < b.highest):
		s.bounds[h.ProducerID] = startBounds{b.lowest, h.BaseOffset}
	}
}

// allow reports whether the first offset of an entry lies within the known bounds.
func (s *txnStarts) allow(t index.AbortedTxn) bool {
	b, known := s.bounds[t.ProducerID]
	return !known || b.lowest <= t.FirstOffset && t.FirstOffset <= b.highest
}

func (s *Segment) startTxnCheck() (t *txnCheck, err error) {
	t = &txnCheck{segment: s, open: OpenTxns{}}
	t.txns, t.problem, err = s.readTxns()
	return t, err
}

// batch checks the next batch of the log.
//
// An abort marker without an entry counts as a problem, although the transaction may have written nothing to this
// partition. Only the producer state can decide that, and rebuildTxns consults it. Two other mismatches are fine: a
// marker with a delete horizon needs no entry if compaction has removed its records; and an entry may have no batch at
// all, because compaction or corruption removed the marker.
func (t *txnCheck) batch(sc *scanner) error {
	h := sc.Header()
	defer t.open.Add(h)
	t.starts.advanceTo(h)
	defer t.starts.add(h)
	for t.next < len(t.txns) && t.txns[t.next].LastOffset < h.BaseOffset {
		t.next++
	}
	listed := t.next < len(t.txns) && t.txns[t.next].LastOffset <= h.LastOffset
	if t.problem != "" {
		return nil
	}
	if IsCorruptMarker(h, sc.Batch) {
		sc.Reject(batchlog.WrongChecksum)
		return nil
	}
	if !listed && (!h.IsControl() || !h.HasProducerID()) {
		return nil
	}
	aborts, err := IsAbort(h, sc.Batch)
	if err != nil {
		return err
	}
	switch {
	case listed && !(aborts && t.txns[t.next].ProducerID == h.ProducerID):
		t.problem = fmt.Sprintf("the transaction index has an abort at offset %d, but the log has none",
			t.txns[t.next].LastOffset)
	case listed && !t.starts.allow(t.txns[t.next]):
		t.problem = fmt.Sprintf("the abort at offset %d has a wrong first offset", h.LastOffset)
	case aborts && !listed:
		if needed, err := t.needsEntry(h); err != nil || !needed {
			return err
		}
		t.problem = fmt.Sprintf("the abort at offset %d is not in the transaction index", h.LastOffset)
	}
	return nil
}

// needsEntry reports whether an abort marker may end a transaction that has records. A delete horizon does not rule
// that out: below the log start offset, Kafka's cleaner sets it and drops the entry, but keeps the records.
func (t *txnCheck) needsEntry(marker record.Header) (needed bool, err error) {
	s := t.segment
	if !marker.HasDeleteHorizon() {
		return true, nil
	}
	if s.Corrupt() {
		return false, nil // the records may be those of a transaction whose commit marker is corrupt
	}
	if hasRecords, known := t.open[marker.ProducerID]; known || s.env.OpenTxns == nil {
		return hasRecords, nil
	}
	if t.earlier == nil {
		t.earlier, err = s.env.OpenTxns(s)
	}
	return t.earlier[marker.ProducerID], err
}
