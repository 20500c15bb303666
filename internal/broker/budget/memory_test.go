package budget

import (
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
