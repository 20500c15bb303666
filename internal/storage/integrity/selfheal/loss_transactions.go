package selfheal

import (
	"errors"
	"math"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// A lost range may have held the marker of a transaction that was open at its start. Without that marker, the earlier
// records would take the outcome of the producer's next transaction, or block read_committed consumers forever. Unless
// the log proves what happened, the operator has to decide. A missing entry in the transaction index does not prove a
// commit, because the index may have been rebuilt from the corrupt log.

// Outcome says what becomes of the records that a transaction wrote before a lost range.
type Outcome string

// Abort and Commit put a marker into the range. Continue leaves the decision to the producer's next marker.
const (
	Abort    Outcome = "abort"
	Commit   Outcome = "commit"
	Continue Outcome = "continue"
)

// InterruptedTxn is a transaction that was open at the start of a lost range.
type InterruptedTxn struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
	// Outcome is proven if Known is set. Otherwise it is the operator's choice, or else a suggestion.
	Outcome Outcome `json:"outcome"`
	Known   bool    `json:"known"`
	// Ended means that its marker was certainly in a lost range.
	Ended bool `json:"ended"`
	// NextMarker is the producer's first marker after the range, if there is one.
	NextMarker Outcome `json:"next_marker,omitempty"`

	lost             *LostRange
	epoch            int16
	coordinatorEpoch int32
	lastSequence     int32
	earlier          *InterruptedTxn // the same transaction at the previous lost range
	canDefer         bool            // a marker in the next lost range would have the same effect
	deferred         bool            // this range has no room for the marker, so the next one must decide
	nextOffset       int64           // of the producer's first batch after the range, or math.MaxInt64
	markerOffset     int64           // of the marker to write, or -1
}

// openTxn is the state of a transaction during a txnScan.
type openTxn struct {
	first        int64
	epoch        int16
	lastSequence int32
	copied       bool              // it has a batch from another replica
	interrupted  []*InterruptedTxn // one for each lost range during which it was open
}

// errStop ends a txnScan early.
var errStop = errors.New("stop iteration")

// txnScan follows the transactions through the log as it will be after the repair.
type txnScan struct {
	*lossSurvey
	open         map[int64]*openTxn // by producer id
	lostPassed   int                // the number of lost ranges so far
	awaitingNext []*LostRange       // the lost ranges that no batch has followed yet
	unresolved   int                // interrupted transactions without a later marker
	next         int64              // offset after the last batch or lost range
	timestamp    int64              // of the last batch
}

// surveyTransactions finds the transactions that were open at the start of each lost range, and decides their outcomes.
// It starts from the producer state before the first damaged segment, and reads on until each of these transactions has
// met a later marker, or the log ends.
func (s *lossSurvey) surveyTransactions() error {
	segments := s.view.Segments
	damaged := s.damaged
	s.first = max(slices.Index(segments, damaged[0].Segment)-1, 0) // the previous segment supplies a timestamp
	replay, err := s.replayBefore(segments[s.first].BaseOffset())
	if err == nil {
		err = replay.skipped
	}
	if err != nil {
		return err
	}
	x := txnScan{lossSurvey: s, open: map[int64]*openTxn{}, timestamp: record.NoTimestamp}
	for _, e := range replay.producers.ActiveProducers() {
		last, _ := e.LastBatch()
		if e.CurrentTxnFirstOffset >= 0 {
			x.open[e.ProducerID] = &openTxn{first: e.CurrentTxnFirstOffset, epoch: e.ProducerEpoch,
				lastSequence: last.LastSequence}
		}
	}
	for i := s.first; i < len(segments) && err == nil; i++ {
		switch {
		case len(damaged) > 0 && damaged[0].Segment == segments[i]:
			err = x.scan(i, damaged[0].parts)
			damaged = damaged[1:]
		case len(damaged) > 0 && damaged[0].Segment != segments[i+1] && len(x.open)+len(x.awaitingNext) == 0 &&
			s.noOpenTxnAt(segments[i+1].BaseOffset()):
			// The segment can be skipped: no transaction is open at either end, and no lost range needs its timestamps.
		default:
			err = x.scan(i, nil)
		}
	}
	if err != nil && !errors.Is(err, errStop) {
		return err
	}
	// A missing marker proves nothing while a later segment is corrupt, because its repair may restore the marker.
	lastDamaged := slices.Index(segments, s.damaged[len(s.damaged)-1].Segment)
	if !slices.ContainsFunc(segments[lastDamaged+1:], (*segment.Segment).Corrupt) {
		x.noteEnded()
	}
	for _, lost := range s.report.Lost {
		i := s.view.Floor(lost.First)
		aborted, err := segments[i].StoredAborted()
		if err != nil {
			return err
		}
		if err := lost.placeMarkers(aborted, s.consent.Outcomes); err != nil {
			return err
		}
		s.adoptEpochs(lost, s.view.NextOffset(i))
	}
	return nil
}

func (s *lossSurvey) noOpenTxnAt(offset int64) bool {
	stored, found := s.readSnapshot(offset)
	return found && !slices.ContainsFunc(stored, func(e producerstate.Entry) bool { return e.CurrentTxnFirstOffset >= 0 })
}

// scan visits the intact batches of segment i, and its damaged parts in between.
func (x *txnScan) scan(i int, parts []damagedPart) error {
	s := x.view.Segments[i]
	end, err := x.view.EndOf(i)
	if err != nil {
		return err
	}
	visitParts := func(upTo int64) (err error) {
		for ; err == nil && len(parts) > 0 && parts[0].From <= upTo; parts = parts[1:] {
			err = x.visitPart(parts[0])
		}
		return err
	}
	known := len(s.Corruption())
	err = s.VerifiedBatches(s.BaseOffset(), end, func(h record.Header, entry func() ([]byte, error)) error {
		if err := visitParts(h.BaseOffset); err != nil || h.BaseOffset < x.next {
			return err
		}
		return x.visitBatch(h, entry, false)
	})
	if len(s.Corruption()) > known {
		return logview.ErrChanged
	}
	if err != nil {
		return err
	}
	return visitParts(math.MaxInt64)
}

// visitPart visits the batches that another replica supplies for a part. If the part is lost, it records each open
// transaction as interrupted.
func (x *txnScan) visitPart(p damagedPart) error {
	if p.lost == nil {
		_, err := x.fetch(p.patch, func(batch []byte) error {
			h, _ := record.ParseHeader(batch) // fetch has verified it
			return x.visitBatch(h, func() ([]byte, error) { return batch, nil }, true)
		})
		if err == nil && x.next < p.To {
			err = x.checkGap(true)
		}
		return err
	}
	for producer, open := range x.open {
		t := &InterruptedTxn{ProducerID: producer, FirstOffset: open.first, lost: p.lost, epoch: open.epoch,
			lastSequence: open.lastSequence, nextOffset: math.MaxInt64, markerOffset: -1}
		if n := len(open.interrupted); n > 0 {
			t.earlier = open.interrupted[n-1]
			t.earlier.canDefer = !t.hasFreshRecords()
		}
		open.interrupted = append(open.interrupted, t)
		p.lost.Transactions = append(p.lost.Transactions, t)
		x.unresolved++
	}
	p.lost.PreviousTimestamp = x.timestamp
	x.awaitingNext = append(x.awaitingNext, p.lost)
	x.next = p.To
	x.lostPassed++
	return nil
}

// checkGap is called at a gap in the offsets, or at an empty control batch. copied tells whether it comes from another
// replica. Compaction removes a marker once the records of its transaction are gone, but each replica compacts on its
// own. So if an open transaction has its records from one replica and the gap comes from another, its marker may have
// been in the gap, and the loss is refused.
func (x *txnScan) checkGap(copied bool) error {
	for _, open := range x.open {
		if x.compacted && open.copied != copied {
			return refuseLoss("another replica has a part of the damaged offsets, but compaction may have separated the "+
				"transaction from offset %d from its marker; make that replica the leader, or stop it and pass "+
				"--ignore-unavailable to give up that part too", open.first)
		}
	}
	return nil
}

// visitBatch applies a batch to the open transactions. copied means that the batch comes from another replica. It
// returns errStop once the rest of the log cannot change the result.
func (x *txnScan) visitBatch(h record.Header, entry func() ([]byte, error), copied bool) error {
	for _, lost := range x.awaitingNext {
		lost.NextTimestamp = h.MaxTimestamp
	}
	if x.lostPassed == len(x.report.Lost) && x.unresolved == 0 && !(x.compacted && len(x.report.Repairable) > 0) {
		return errStop
	}
	if h.BaseOffset > x.next || h.IsControl() && h.Count == 0 {
		if err := x.checkGap(copied); err != nil {
			return err
		}
	}
	x.awaitingNext = nil
	x.next = h.NextOffset()
	x.timestamp = h.MaxTimestamp
	if !h.IsTransactional() || h.Count == 0 {
		return x.ctx.Err()
	}
	open := x.open[h.ProducerID]
	if open == nil {
		open = &openTxn{first: h.BaseOffset}
		x.open[h.ProducerID] = open
	}
	for _, t := range open.interrupted {
		if t.nextOffset == math.MaxInt64 {
			t.followedBy(h, t.lost == x.report.Lost[x.lostPassed-1])
		}
	}
	if !h.IsControl() {
		open.epoch = h.ProducerEpoch
		open.copied = open.copied || copied
		open.lastSequence = record.AddSequence(h.BaseSequence, h.LastOffsetDelta())
		return x.ctx.Err()
	}
	aborts, err := segment.IsAbort(h, entry)
	for _, t := range open.interrupted {
		t.NextMarker = Commit
		if aborts {
			t.NextMarker = Abort
		}
	}
	x.unresolved -= len(open.interrupted)
	delete(x.open, h.ProducerID)
	return err
}

// followedBy draws conclusions from the producer's next batch. That is possible only if the batch follows directly,
// without another lost range before it.
//
//   - A higher producer epoch shows that the transaction has ended in the lost range.
//   - The sequence numbers can show that the range held only this producer's records. If the last sequence before a
//     range of 10 offsets is 41 and the next one is 52, no offset is left for a marker.
func (t *InterruptedTxn) followedBy(h record.Header, directly bool) {
	t.nextOffset = h.BaseOffset
	switch n := t.lost.count(); {
	case !directly || h.IsControl():
	case h.ProducerEpoch > t.epoch:
		t.Ended = true
	case t.hasFreshRecords() && n < math.MaxInt32 && h.BaseSequence == record.AddSequence(t.lastSequence, int32(n)+1):
		t.lost.onlyData = true // every offset took a sequence number
	}
}

// hasFreshRecords reports whether the producer's last batch comes after all earlier lost ranges.
func (t *InterruptedTxn) hasFreshRecords() bool {
	return t.earlier == nil || t.earlier.nextOffset < t.lost.First
}

// noteEnded finds the transactions whose end the broker has seen, although no batch of their producer follows.
func (x *txnScan) noteEnded() {
	for producer, open := range x.open {
		if n := len(open.interrupted); n > 0 && open.interrupted[n-1].nextOffset == math.MaxInt64 && !x.hadOpenTxn[producer] {
			open.interrupted[n-1].Ended = true
		}
	}
}
