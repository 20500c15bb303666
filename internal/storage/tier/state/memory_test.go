package state

import (
	"runtime"
	"sync"
	"testing"

	"tidemark/internal/storage/tier"
)

func TestConcurrentReadersShareOneLineage(t *testing.T) {
	const segments, bytesEach = 5000, 200
	table := NewTable()
	for i := range int64(segments) {
		advance(table, copyOf(int(i), i, i, 0, i), tier.CopyStarted, tier.CopyFinished)
	}
	p := table.Of(orders)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			if n := len(p.Pieces(epochsOf(0, 0), segments)); n != segments {
				t.Errorf("got %d pieces", n)
			}
		})
	}
	readers.Wait()
	runtime.ReadMemStats(&after)
	if got := (after.TotalAlloc - before.TotalAlloc) / segments; got > bytesEach {
		t.Errorf("%d bytes allocated per segment, want at most %d", got, bytesEach)
	}
}
