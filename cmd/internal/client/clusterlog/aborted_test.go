package clusterlog

import (
	"testing"

	"tidemark/internal/offline/scan"
	"tidemark/record"
)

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
