package selfheal

import (
	"cmp"
	"math"
	"slices"

	"tidemark/internal/storage/index"
)

// decideOutcomes decides the lost ranges in order. All that one range passes on to the next is which transactions it
// has left open.
func (s *lossSurvey) decideOutcomes() error {
	leftOpen := map[*openTxn]int64{} // their first offsets
	for _, lost := range s.report.Lost {
		for _, t := range lost.Transactions {
			if first, found := leftOpen[t.scanned]; found {
				t.FirstOffset = first
				t.LaterRange = lost.First
			}
		}
		lost.Transactions = slices.DeleteFunc(lost.Transactions, func(t *InterruptedTxn) bool {
			return t.FirstOffset == noOffset
		})
		i := s.view.Floor(lost.First)
		aborted, err := s.view.Segments[i].StoredAborted()
		if err != nil {
			return err
		}
		lost.proveAborts(aborted)
		if err := lost.placeMarkers(s.consent.Outcomes); err != nil {
			return err
		}
		s.adoptEpochs(lost, s.view.NextOffset(i))
		clear(leftOpen)
		for _, t := range lost.Transactions {
			if t.Outcome == Continue {
				leftOpen[t.scanned] = t.FirstOffset
			}
		}
	}
	return nil
}

// proveAborts restores the abort markers that the stored transaction index places in the range.
func (r *LostRange) proveAborts(aborted []index.AbortedTxn) {
	for _, t := range r.Transactions {
		i := slices.IndexFunc(aborted, func(a index.AbortedTxn) bool {
			return a.ProducerID == t.ProducerID && a.FirstOffset <= t.FirstOffset && r.First <= a.LastOffset &&
				a.LastOffset <= r.Last && !r.hasMarkerAt(a.LastOffset)
		})
		if i >= 0 {
			t.Outcome = Abort
			t.Known = true
			t.Ended = true
			t.markerOffset = aborted[i].LastOffset
		}
	}
}

func (r *LostRange) hasMarkerAt(offset int64) bool {
	return slices.ContainsFunc(r.Transactions, func(t *InterruptedTxn) bool { return t.markerOffset == offset })
}

// risk ranks the harm of leaving a transaction without a marker.
type risk int

const (
	noRisk         risk = iota // the producer's next marker is an abort, which is what would be suggested
	laterCommit                // may expose records that were aborted
	noLaterMarker              // may block read_committed consumers
	noLaterBatch               // is more likely to block them
	certainlyEnded             // would merge two transactions, or block those consumers
	chosenMarker               // would ignore the operator's choice
)

func (t *InterruptedTxn) risk(choice Outcome) risk {
	switch {
	case choice != "":
		return chosenMarker
	case t.Ended:
		return certainlyEnded
	case t.nextOffset == math.MaxInt64:
		return noLaterBatch
	case t.NextMarker == "":
		return noLaterMarker
	case t.NextMarker == Commit:
		return laterCommit
	}
	return noRisk
}

// placeMarkers gives each transaction without a proof the chosen outcome, or else a suggested one, and finds an offset
// for its marker. There may be more transactions than offsets, so the highest risks come first.
func (r *LostRange) placeMarkers(chosen map[TxnKey]Outcome) error {
	slices.SortFunc(r.Transactions, func(a, b *InterruptedTxn) int {
		return cmp.Or(cmp.Compare(b.risk(chosen[b.Key()]), a.risk(chosen[a.Key()])),
			cmp.Compare(a.FirstOffset, b.FirstOffset))
	})
	free := r.First
	for _, t := range r.Transactions {
		for r.hasMarkerAt(free) {
			free++
		}
		choice := chosen[t.Key()]
		suggestsContinue := t.risk(choice) == noRisk || r.oneDataBatch && !t.Ended || free > r.Last
		switch {
		case t.Known:
		case choice == Continue && t.Ended:
			return refuseLoss("the transaction from offset %d has ended in the lost offsets, so it cannot continue; "+
				"choose abort or commit", t.FirstOffset)
		case choice == Continue || choice == "" && suggestsContinue:
			t.Outcome = Continue
		case choice != "" && choice != Abort && choice != Commit:
			return refuseLoss("the outcome %q is not valid: use abort, commit or continue", choice)
		case free > r.Last:
			return refuseLoss("offsets %v cannot have held that many markers; let more transactions continue", r.OffsetSpan)
		default:
			t.Outcome = cmp.Or(choice, Abort)
			t.markerOffset = free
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
