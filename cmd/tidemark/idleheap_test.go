package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"
)

// The test changes the runtime's settings and needs a quiet heap, so it runs in a process of its own.
func TestIdleHeapIsSpared(t *testing.T) {
	const child = "TIDEMARK_TEST_IDLE_HEAP"
	if os.Getenv(child) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), child+"=1", "GOGC=150", "GOMEMLIMIT=4GiB")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	live := make([]byte, 2*smallestSparedHeap)
	defer runtime.KeepAlive(live)
	runtime.GC()
	goal := readHeap().goal
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go spareIdleHeap(ctx, 10*time.Millisecond)

	awaitPeriodicCollections(t, "an idle heap", false)
	if got := readHeap().goal; got < goal*9/10 || got > goal*11/10 {
		t.Errorf("the next collection is due at %d bytes, want about %d", got, goal)
	}
	runtime.KeepAlive(make([]byte, len(live)/idleGarbageShare*2))
	awaitPeriodicCollections(t, "garbage", true)
	runtime.GC()
	awaitPeriodicCollections(t, "a collection", false)
	stop()
	awaitPeriodicCollections(t, "the end", true)
}

// awaitPeriodicCollections waits until they are off, or on with the settings from the environment.
func awaitPeriodicCollections(t *testing.T, after string, on bool) {
	t.Helper()
	settings := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		metrics.Read(settings)
		percent, limit := int64(settings[0].Value.Uint64()), settings[1].Value.Uint64()
		if on && percent == 150 && limit == 4<<30 || !on && percent == -1 && limit < 4<<30 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("after %s, GOGC is %d and GOMEMLIMIT is %d", after, percent, limit)
		}
	}
}
