package readpool

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/vfs"
)

// blockedFile counts the bytes of its reads, which block until release is closed.
type blockedFile struct {
	vfs.File
	cached  bool
	bytes   atomic.Int64
	release chan struct{}
}

func (f *blockedFile) Fd() (uintptr, bool)      { return 0, false }
func (f *blockedFile) Resident(_, _ int64) bool { return f.cached }

func (f *blockedFile) ReadAt(p []byte, _ int64) (int, error) {
	f.bytes.Add(int64(len(p)))
	<-f.release
	return len(p), nil
}

func newPool() *Pool { return New(slog.New(slog.DiscardHandler)) }

func expectCount(t *testing.T, what string, count *atomic.Int64, want int64) {
	t.Helper()
	synctest.Wait()
	if count.Load() != want {
		t.Errorf("%s: %d, want %d", what, count.Load(), want)
	}
}

func TestBytesInFlightAreLimitedPerDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, f := newPool(), &blockedFile{release: make(chan struct{})}
		for range 10 {
			go pool.Disk("a").Prefetch(f, 0, 1<<20)
		}
		expectCount(t, "prefetched bytes", &f.bytes, maxPrefetchBytes)
		go pool.Disk("a").Load(f, 0, 10<<20)
		expectCount(t, "with a load", &f.bytes, maxBytes)
		go func() { _, _ = File{f, pool.Disk("a")}.ReadCold(make([]byte, 1<<20), 0) }()
		expectCount(t, "with a read for a response", &f.bytes, maxBytes)
		pool.Disk("a").Load(&blockedFile{cached: true}, 0, 1<<20)
		go pool.Disk("b").Load(f, 0, 1<<20)
		expectCount(t, "with another directory", &f.bytes, maxBytes+1<<20)
		close(f.release)
		expectCount(t, "in the end", &f.bytes, 22<<20)
	})
}

func TestHungDirectoryKeepsOnlyItsOwnWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests, partitions = 5, 100
		pool := newPool()
		disks := []*Disk{pool.Disk("hung"), pool.Disk("healthy")}
		release := []chan struct{}{make(chan struct{}), make(chan struct{})}
		var calls [2]atomic.Int64
		for i := range int64(requests) {
			release[1] = make(chan struct{})
			go Each(2*partitions, func(i int) *Disk { return disks[i%2] }, func(i int) {
				calls[i%2].Add(1)
				<-release[i%2]
			})
			expectCount(t, "parallel calls on the healthy disk", &calls[1], i*partitions+maxWorkersPerCall)
			close(release[1])
			expectCount(t, "calls on the healthy disk", &calls[1], (i+1)*partitions)
		}
		expectCount(t, "calls on the hung disk", &calls[0], requests+maxWorkers)
		close(release[0])
		expectCount(t, "in the end", &calls[0], requests*partitions)
	})
}

func TestPanicOfAWorkerReachesTheCaller(t *testing.T) {
	defer func() {
		if cause := fmt.Sprint(recover()); !strings.HasPrefix(cause, "broken\n") {
			t.Errorf("recovered %q", cause)
		}
	}()
	disk, started := newPool().Disk("a"), make(chan struct{})
	Each(2, func(int) *Disk { return disk }, func(i int) {
		if i == 1 {
			close(started)
			panic("broken")
		}
		<-started
	})
}

func TestReadAheadsAreLimitedAndMayPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, release := newPool().Disk("a"), make(chan struct{})
		for i := range maxReadAheads + 1 {
			if started := disk.TryGo(func() { <-release; panic("broken") }); started != (i < maxReadAheads) {
				t.Errorf("read-ahead %d started: %v", i, started)
			}
		}
		close(release)
		synctest.Wait()
		if !disk.TryGo(func() {}) {
			t.Error("the slots were not released")
		}
	})
}

func TestStopwatchAllowsForWorkInMemory(t *testing.T) {
	var now time.Time
	s := NewStopwatch(func() time.Time { return now }, 1100)
	for _, step := range []struct {
		partition, bytes int
		slow             bool
	}{{0, 1 << 20, false}, {1000, 0, false}, {1001, 0, true}, {1002, 0, false}} {
		now = now.Add(time.Millisecond)
		if s.Slow(step.partition, step.bytes) != step.slow {
			t.Errorf("wrong result for %+v", step)
		}
	}
}

func TestStopwatchWeighsPausesAgainstTheRemainingPartitions(t *testing.T) {
	var now time.Time
	s := NewStopwatch(func() time.Time { return now }, 5000)
	for i, want := range []bool{false, false, true} {
		now = now.Add(10 * time.Millisecond)
		if s.Slow(i, 0) != want {
			t.Errorf("wrong result after %d pauses", i+1)
		}
	}
}

func TestStreamsFollowSeveralReaders(t *testing.T) {
	var s Streams
	read := func(pos, want int64) {
		t.Helper()
		if got, _ := s.Note(Access{Start: Position{Pos: pos}, Bytes: 100, Next: Position{Pos: pos + 100}}); got != want {
			t.Errorf("window at %d: %d, want %d", pos, got, want)
		}
	}
	for i := range int64(3 * maxStreams) {
		want := 90 * i
		if i < minAdvances {
			want = 0
		}
		read(90*i, want)
		read(90*i, want) // a repeated read is no progress
		read(1e6+90*i, want)
		read(2e6+1000*i, 0)
	}
	if len(s.list) != maxStreams {
		t.Errorf("%d streams", len(s.list))
	}
}
