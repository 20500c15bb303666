package clusterlog

import (
	"slices"
	"testing"

	"tidemark/internal/offline/scan"
	"tidemark/record"
)

// The markers are several fetches past their batches, and the broker lists no aborts behind the open transaction.
func TestAbortsBehindAnOpenTransaction(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.openTxn = new(b.end)
		b.write(1, 1, 1)
		var want []int64
		for _, commit := range []bool{false, true, false} {
			first := b.end
			b.write(7, 100_000, 1, 2)
			b.write(-1, 500_000, 3, 4, 5)
			b.endTxn(7, first, commit)
			if !commit {
				want = append(want, first, first+1)
			}
		}
		b.write(7, 1, 1) // this transaction is open too
		for _, offsets := range [][2]int64{{0, b.end}, {0, 2}, {2, 9}, {7, 9}, {13, 14}} {
			p := b.open()[0]
			q := everything(p)
			q.From, q.To, q.Aborted = offsets[0], offsets[1], new(scan.AbortedBatches)
			wantBatches(t, p, q, sequence(q.To)[q.From:]...)
			for offset := q.From; offset < q.To; offset++ {
				if got := q.Aborted.Contains(&record.Header{BaseOffset: offset}); got != slices.Contains(want, offset) {
					t.Errorf("offsets %v: offset %d: aborted is %v", offsets, offset, got)
				}
			}
		}
	})
}

func TestAbortsAreRequestedOnlyForTransactions(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 100_000, 1, 2)
		readAll := func(batches int64) (aborted *scan.AbortedBatches, committedFetches int) {
			p := b.open()[0]
			q := everything(p)
			q.Aborted = new(scan.AbortedBatches)
			b.change(func() { b.committedFetches = 0 })
			wantBatches(t, p, q, sequence(batches)...)
			b.change(func() { committedFetches = b.committedFetches })
			return q.Aborted, committedFetches
		}
		if _, fetches := readAll(2); fetches != 0 {
			t.Errorf("%d read_committed fetches for a log without transactions", fetches)
		}
		b.change(func() {
			b.write(7, 100_000, 3, 4)
			b.endTxn(7, 2, false)
			b.openTxn = new(b.end)
			b.write(7, 1, 5)
		})
		aborted, _ := readAll(6)
		for offset := range int64(6) {
			if got := aborted.Contains(&record.Header{BaseOffset: offset}); got != (offset == 2 || offset == 3) {
				t.Errorf("offset %d: aborted is %v", offset, got)
			}
		}
	})
}
