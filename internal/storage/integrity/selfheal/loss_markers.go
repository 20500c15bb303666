package selfheal

import (
	"cmp"
	"math"
	"slices"

	"tidemark/internal/storage/index"
)

// risk ranks the harm of leaving a transaction without a marker. It is worst if the transaction has certainly ended.
// Without any later marker, it may block read_committed consumers forever. A later commit may expose records that were
// aborted. A later abort has the same effect as the marker that would be suggested.
func (t *InterruptedTxn) risk() int {
	switch {
	case t.Ended:
		return 3
	case t.NextMarker == "":
		return 2
	case t.NextMarker == Commit:
		return 1
	}
	return 0
}

// dropEnded accounts for the markers that earlier ranges will get. If such a marker ends a transaction, the producer's
// next batch begins a new one. If that batch comes after the start of this range, no transaction is open here.
func (r *LostRange) dropEnded() {
	r.Transactions = slices.DeleteFunc(r.Transactions, func(t *InterruptedTxn) bool {
		switch e := t.earlier; {
		case e == nil:
		case e.Outcome == Continue:
			t.FirstOffset = e.FirstOffset
		default:
			t.FirstOffset = e.nextOffset
		}
		return t.FirstOffset > r.First
	})
}

// resumedAt returns FirstOffset, unless the operator lets the transaction continue across the previous lost range. A
// new transaction may then in fact have begun with the producer's next batch, so it returns the offset of that batch.
func (t *InterruptedTxn) resumedAt() int64 {
	if t.earlier != nil && !t.earlier.Known && t.hasFreshRecords() {
		return t.earlier.nextOffset
	}
	return t.FirstOffset
}

// placeMarkers sets the outcome of each transaction, and finds an offset for its marker. aborted is the stored
// transaction index. The ranges must be handled in order.
func (r *LostRange) placeMarkers(aborted []index.AbortedTxn, chosen map[int64]Outcome) error {
	r.dropEnded()
	taken := map[int64]bool{}
	var certainMarkers int64 // how many offsets of the range certainly held a marker
	for _, t := range r.Transactions {
		// An entry of the transaction index whose marker lies in the range proves an abort.
		for _, a := range aborted {
			if !t.Known && a.ProducerID == t.ProducerID && a.FirstOffset <= t.resumedAt() && r.First <= a.LastOffset &&
				a.LastOffset <= r.Last && !taken[a.LastOffset] {
				t.Outcome = Abort
				t.Known = true
				t.Ended = true
				t.markerOffset = a.LastOffset
				taken[a.LastOffset] = true
			}
		}
		if t.Known || t.Ended && t.hasFreshRecords() {
			certainMarkers++
		}
	}
	// There may be more transactions than offsets, so the operator's choices come first, and then the highest risks.
	rank := func(t *InterruptedTxn) int {
		switch {
		case t.canDefer:
			return 0
		case chosen[t.FirstOffset] != "":
			return math.MaxInt
		}
		return t.risk()
	}
	slices.SortFunc(r.Transactions, func(a, b *InterruptedTxn) int {
		return cmp.Or(cmp.Compare(rank(b), rank(a)), cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	free := r.First
	for _, t := range r.Transactions {
		for taken[free] {
			free++
		}
		// The range held no marker, or only those of other transactions. That says nothing about an earlier range.
		continues := (r.onlyData || certainMarkers == r.count()) && (t.earlier == nil || !t.earlier.deferred)
		switch choice := chosen[t.FirstOffset]; {
		case t.Known:
		case !t.Ended && (continues || t.canDefer && free > r.Last):
			t.Outcome = Continue
			t.Known = true
			t.deferred = !continues
		case choice == Continue && t.Ended:
			return refuseLoss("the transaction from offset %d has ended in the lost offsets, so it cannot continue; "+
				"choose abort or commit", t.FirstOffset)
		case choice == Continue || choice == "" && (t.risk() == 0 || free > r.Last):
			t.Outcome = Continue
		case choice != "" && choice != Abort && choice != Commit:
			return refuseLoss("the outcome %q is not valid: use abort, commit or continue", choice)
		case free > r.Last:
			return refuseLoss("offsets %v cannot have held that many markers; let more transactions continue", r.OffsetSpan)
		default:
			t.Outcome = cmp.Or(choice, Abort)
			t.markerOffset = free
			taken[free] = true
		}
	}
	return nil
}

// adoptEpochs gives the new markers the epochs of the lost ones, if the snapshot at the end of the segment has them.
func (s *lossSurvey) adoptEpochs(lost *LostRange, end int64) {
	stored, _ := s.readSnapshot(end)
	for _, e := range stored {
		for _, t := range lost.Transactions {
			if t.ProducerID != e.ProducerID {
				continue
			}
			t.coordinatorEpoch = e.CoordinatorEpoch
			if t.nextOffset >= end {
				t.epoch = max(t.epoch, e.ProducerEpoch)
			}
		}
	}
}
