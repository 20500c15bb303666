package selfheal

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// A lost range may have held the marker of a transaction that was open at its start. Without that marker, the earlier
// records would take the outcome of the producer's next transaction, or block read_committed consumers forever. The
// only accepted proof is an abort in the stored transaction index. In all other cases the operator has to decide,
// separately for each range. A missing entry does not prove a commit, because the index may have been rebuilt from the
// corrupt log.

// Outcome says what becomes of the records that a transaction wrote before a lost range.
type Outcome string

// Abort and Commit put a marker into the range. Continue leaves the decision to the producer's next marker.
const (
	Abort    Outcome = "abort"
	Commit   Outcome = "commit"
	Continue Outcome = "continue"
)

// TxnKey names a transaction at one lost range. Its text is "650" at the first range that interrupts the transaction
// from offset 650. If the transaction continues there, it is "650@900" at a later range that starts at offset 900.
type TxnKey struct{ FirstOffset, LaterRange int64 }

func (k TxnKey) String() string {
	if k.LaterRange == 0 {
		return strconv.FormatInt(k.FirstOffset, 10)
	}
	return fmt.Sprintf("%d@%d", k.FirstOffset, k.LaterRange)
}

// MarshalText implements [encoding.TextMarshaler].
func (k TxnKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (k *TxnKey) UnmarshalText(text []byte) (err error) {
	first, later, hasRange := strings.Cut(string(text), "@")
	*k = TxnKey{}
	k.FirstOffset, err = strconv.ParseInt(first, 10, 64)
	if err == nil && hasRange {
		k.LaterRange, err = strconv.ParseInt(later, 10, 64)
	}
	return err
}

// InterruptedTxn is a transaction that was open at the start of a lost range.
type InterruptedTxn struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
	// LaterRange is the first offset of this range if the transaction has continued across an earlier one, or else 0.
	LaterRange int64 `json:"later_range,omitempty"`
	// Outcome is a proven abort if Known is set. Otherwise it is the operator's choice, or else a suggestion.
	Outcome Outcome `json:"outcome"`
	Known   bool    `json:"known"`
	// Ended means that its marker was certainly in this range.
	Ended bool `json:"ended"`
	// NextMarker is the producer's first marker after the range, if there is one.
	NextMarker Outcome `json:"next_marker,omitempty"`

	scanned          *openTxn
	epoch            int16
	coordinatorEpoch int32
	nextOffset       int64 // of the producer's first batch after the range, or math.MaxInt64
	markerOffset     int64 // of the marker to write, or noOffset
}

const noOffset = -1

// Key returns the key of the transaction in [LossConsent.Outcomes].
func (t *InterruptedTxn) Key() TxnKey { return TxnKey{t.FirstOffset, t.LaterRange} }

// openTxn is a producer's run of batches up to its next intact marker. Lost markers may divide it into several
// transactions.
type openTxn struct {
	first          int64
	firstSinceLoss int64 // of the batches after the latest lost range, or noOffset
	epoch          int16
	copied         bool              // it has a batch from another replica
	interrupted    []*InterruptedTxn // one for each lost range since first
	sinceLastBatch []*InterruptedTxn // the last of those, which no batch of the producer has followed yet
}

// noteEnded records that a marker was lost after the producer's last batch. That says nothing about any one range if
// there are several.
func (o *openTxn) noteEnded() {
	if len(o.sinceLastBatch) == 1 {
		o.sinceLastBatch[0].Ended = true
	}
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
		if first := e.CurrentTxnFirstOffset; first >= 0 {
			x.open[e.ProducerID] = &openTxn{first: first, firstSinceLoss: first, epoch: e.ProducerEpoch}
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
	for producer, open := range x.open {
		if !s.hadOpenTxn[producer] { // the broker has seen the marker
			open.noteEnded()
		}
	}
	return s.decideOutcomes()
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
		// A segment after the last lost range is left to the ordinary repair. Its copies only supply the next markers.
		copied := p.From < x.view.NextOffset(x.view.Floor(x.damaged[x.toReplace-1].BaseOffset()))
		_, err := x.fetch(p.patch, func(batch []byte) error {
			h, _ := record.ParseHeader(batch) // fetch has verified it
			return x.visitBatch(h, func() ([]byte, error) { return batch, nil }, copied)
		})
		if err == nil && x.next < p.To {
			err = x.checkGap(copied)
		}
		return err
	}
	for producer, open := range x.open {
		t := &InterruptedTxn{ProducerID: producer, FirstOffset: open.firstSinceLoss, scanned: open, epoch: open.epoch,
			nextOffset: math.MaxInt64, markerOffset: noOffset}
		open.firstSinceLoss = noOffset
		open.interrupted = append(open.interrupted, t)
		open.sinceLastBatch = append(open.sinceLastBatch, t)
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
		open = &openTxn{first: h.BaseOffset, firstSinceLoss: noOffset}
		x.open[h.ProducerID] = open
	}
	if !h.IsControl() && h.ProducerEpoch > open.epoch {
		open.noteEnded()
	}
	for _, t := range open.sinceLastBatch {
		t.nextOffset = h.BaseOffset
	}
	open.sinceLastBatch = nil
	if !h.IsControl() {
		open.epoch = h.ProducerEpoch
		open.copied = open.copied || copied
		if open.firstSinceLoss == noOffset {
			open.firstSinceLoss = h.BaseOffset
		}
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
