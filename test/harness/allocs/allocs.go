// Package allocs checks how many bytes an operation allocates once its pools are filled.
package allocs

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

// attempts allows for a goroutine that moves between processors, each of which has its own part of a sync.Pool.
const attempts = 50

// Bytes returns what the whole process allocates during one call of run.
func Bytes(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// AtMost fails the test unless some call of run stays within the limit. Other goroutines can only add to the count, so
// the lowest one is the operation's own. Do not call it from a parallel test, or with the race detector, which makes a
// sync.Pool drop a quarter of its items.
func AtMost(t testing.TB, limit uint64, run func()) {
	t.Helper()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a garbage collection would empty the weak pools
	lowest := uint64(math.MaxUint64)
	for range attempts {
		if lowest = min(lowest, Bytes(run)); lowest <= limit {
			return
		}
	}
	t.Errorf("allocated %d bytes, want at most %d", lowest, limit)
}
