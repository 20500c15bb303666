package commitlog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// limitSpace lets the files of the log grow by so many bytes.
func (r *replicaLog) limitSpace(free int64) {
	used := func() (n int64) {
		for _, e := range must.Value(r.mem.ReadDir(testDir)) {
			if !strings.Contains(e.Name(), "index.backfill") { // preallocated, but sparse
				n += must.Value(e.Info()).Size()
			}
		}
		return n
	}
	capacity := used() + free
	r.log.space.Short = func(bytes int64) bool { return used()+bytes > capacity }
}

func (r *replicaLog) tryRepair(removed ...int64) error {
	fetch := func(_ context.Context, at int64) ([]byte, error) {
		for slices.Contains(removed, at) {
			at++
		}
		return leaderBatch(r.t, at), nil
	}
	_, err := r.log.Restorer().Repair(r.t.Context(), oneSource(15, fetch), func() error { return nil })
	return err
}

func TestCopyWaitsForTheSpaceThatTheLastOneNeeded(t *testing.T) {
	r := stoppedReplica(t).opened()
	r.limitSpace(50)
	_, first := r.log.Space().ReserveForCopy(100, 900)
	r.limitSpace(950)
	if _, again := r.log.Space().ReserveForCopy(1, 0); !errors.Is(first, ErrDiskFull) || !errors.Is(again, ErrDiskFull) {
		t.Fatalf("got %v, and then %v", first, again)
	}
	r.limitSpace(1000)
	must.Value(r.log.Space().ReserveForCopy(1, 0)).Release()
}

func TestRepairsWaitForSpace(t *testing.T) {
	patched, copied, truncated := withCorruptBatch(t, 9), withCorruptBatch(t, 9), stoppedReplica(t).opened()
	copied.configure(func(c *Config) { c.CleanupPolicy = CleanupCompact })
	filled := withoutSegments(t, 0, 4).opened()
	must.Value(filled.log.BeginBackfill(0)) // writes the manifest
	for name, c := range map[string]struct {
		*replicaLog
		free int64
		try  func() error
	}{
		"patch":     {patched, 200, func() error { return patched.tryRepair() }},
		"copy":      {copied, 600, func() error { return copied.tryRepair(9) }},
		"cut files": {truncated, 600, func() error { return truncated.log.TruncateReplica(1, true) }},
		"backfill":  {filled, 200, func() error { return filled.backfill(15) }},
	} {
		c.limitSpace(c.free)
		before := files(t, c.mem, testDir)
		for range 2 {
			if err := c.try(); !errors.As(err, new(*selfheal.SpaceError)) || c.log.Space().Awaited() <= c.free {
				t.Fatalf("%s: error %v, waiting for %d bytes", name, err, c.log.Space().Awaited())
			}
		}
		if !maps.Equal(before, files(t, c.mem, testDir)) {
			t.Errorf("%s: the files have changed", name)
		}
		c.limitSpace(1 << 20)
		if err := c.try(); err != nil || c.log.Space().Awaited() != 0 || c.log.space.Reserved.Load() != 0 {
			t.Errorf("%s with enough space: error %v, waiting for %d bytes", name, err, c.log.Space().Awaited())
		}
	}
}

func TestConcurrentRepairsShareTheSpace(t *testing.T) {
	first, second := withCorruptBatch(t, 9), withCorruptBatch(t, 9)
	second.log.space.Reserved = first.log.space.Reserved
	second.limitSpace(600)
	var during error
	first.once(faultfs.WriteAt, segment.CleanedSuffix, func() { during = second.tryRepair() })
	must.Succeed(t, first.tryRepair())
	if !errors.As(during, new(*selfheal.SpaceError)) {
		t.Errorf("during the other repair: %v", during)
	}
	must.Succeed(t, second.tryRepair())
}
