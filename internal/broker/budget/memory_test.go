package budget

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/config"
)

func TestDecompressionWaitsForItsShareOfTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDecompression(&config.Broker{MemoryBytes: 4000}) // decompression gets a quarter
		for _, n := range []int64{700, 5000} {                   // 5000 exceeds the whole budget
			d.Acquire(n)
			done := make(chan struct{})
			go func() {
				d.Acquire(n)
				close(done)
			}()
			time.Sleep(time.Hour)
			select {
			case <-done:
				t.Fatal("more was given out than there is")
			default:
			}
			if n > 1000 {
				d.Acquire(1000) // an oversized batch does not block others
				d.Release(1000)
			}
			d.Release(n)
			<-done
			d.Release(n)
		}
	})
}

func TestOnlyVeryLargeBatchesForceGarbageCollections(t *testing.T) {
	d := NewDecompression(&config.Broker{MemoryBytes: config.MinMemoryBytes})
	for n, want := range map[int64]bool{5 << 20: false, 50 << 20: true} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		d.Acquire(n)
		d.Release(n)
		runtime.ReadMemStats(&after)
		if got := after.NumForcedGC - before.NumForcedGC; (got > 0) != want {
			t.Errorf("%d bytes forced %d collections", n, got)
		}
	}
}
