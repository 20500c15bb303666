// Package allocs checks how many bytes an operation allocates once its pools are filled.
package allocs

import (
	"math"
	"runtime"
	"testing"
)

// attempts is high because the race detector makes a sync.Pool drop a quarter of its items, and an operation may need
// a dozen of them.
const attempts = 1000

// AtMost fails the test unless some call of run stays within the limit. Garbage collections and other goroutines can
// only add to the count, so the lowest one is the operation's own. Do not call it from a parallel test.
func AtMost(t testing.TB, limit uint64, run func()) {
	t.Helper()
	lowest := uint64(math.MaxUint64)
	for range attempts {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		run()
		runtime.ReadMemStats(&after)
		if lowest = min(lowest, after.TotalAlloc-before.TotalAlloc); lowest <= limit {
			return
		}
	}
	t.Errorf("allocated %d bytes, want at most %d", lowest, limit)
}
