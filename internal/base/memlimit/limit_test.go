package memlimit

import (
	"errors"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeHeap finds out what is reachable only in a collection.
type fakeHeap struct{ reachable, live, used, collections, explicit atomic.Int64 }

func (h *fakeHeap) Usage() Usage         { return Usage{Live: h.live.Load(), Used: h.used.Load()} }
func (*fakeHeap) ScaleMinimum(int64)     {}
func (*fakeHeap) SetSoftLimit(int64)     {}
func (h *fakeHeap) ExplicitLimit() int64 { return h.explicit.Load() }

func (h *fakeHeap) Collect() {
	h.collections.Add(1)
	h.live.Store(h.reachable.Load())
	h.used.Store(h.reachable.Load())
}

func newLimit(reachable, used int64) (*Limit, *fakeHeap) {
	h := new(fakeHeap)
	h.reachable.Store(reachable)
	h.used.Store(used)
	return New(Options{Bytes: 100, Heap: h, Clock: time.Now, Rejected: func(error) {}}), h
}

func TestAdmitFollowsLiveMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, h := newLimit(0, 0)
		for i, reachable := range []int64{10, 61, 60} {
			h.reachable.Store(reachable)
			h.used.Store(80)
			time.Sleep(time.Second)
			for range 100 {
				l.Above(NewState)
				synctest.Wait()
			}
			time.Sleep(sampleInterval)
			if err := l.Admit(NewState, "x"); errors.Is(err, ErrExhausted) != (reachable > 60) {
				t.Errorf("%d %% live: %v", reachable, err)
			}
			if n := h.collections.Load(); n != int64(i+1) {
				t.Errorf("%d collections after %d bursts", n, i+1)
			}
		}
	})
}

func TestReserveCountsReservationsButNotGarbage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, h := newLimit(10, 80)
		if err := l.Reserve(t.Context(), 40, "x"); err != nil || h.collections.Load() != 1 {
			t.Fatalf("after %d collections: %v", h.collections.Load(), err)
		}
		if err := l.Reserve(t.Context(), 40, "x"); !errors.Is(err, ErrExhausted) {
			t.Fatalf("beside another reservation: %v", err)
		}
		l.Release(40)
		if err := l.Reserve(t.Context(), 40, "x"); err != nil {
			t.Fatal(err)
		}
	})
}

func TestRuntimeMeasuresTheHeap(t *testing.T) {
	const size = 32 << 20
	var heap Runtime
	held := make([]byte, size)
	heap.Collect()
	during := heap.Usage()
	runtime.KeepAlive(held)
	heap.Collect()
	if after := heap.Usage(); during.Live < size || during.Used < during.Live || after.Used >= size {
		t.Errorf("%+v with %d bytes allocated, and %+v afterwards", during, size, after)
	}
}

func TestGOMEMLIMITTakesPrecedence(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for variable, want := range map[string]int64{"": 2 << 30, "1GiB": 1 << 30, "off": 1 << 30} {
		t.Setenv("GOMEMLIMIT", variable)
		debug.SetMemoryLimit(1 << 30)
		Runtime{}.SetSoftLimit(2 << 30)
		if got := debug.SetMemoryLimit(-1); got != want {
			t.Errorf("GOMEMLIMIT=%s: got %d, want %d", variable, got, want)
		}
	}
}

func TestExplicitLimitRaisesTheThresholds(t *testing.T) {
	for explicit, want := range map[int64][3]int64{0: {600, 700, 850}, 300: {600, 700, 850}, 800: {800, 850, 925},
		1 << 62: {1000, 1000, 1000}} {
		h := new(fakeHeap)
		h.explicit.Store(explicit)
		l := New(Options{Bytes: 1000, Heap: h})
		if got := [3]int64{l.bytesAt(NewState), l.bytesAt(Connections), l.bytesAt(softLimit)}; got != want {
			t.Errorf("explicit limit %d: got %v, want %v", explicit, got, want)
		}
	}
}
