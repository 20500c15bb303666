package segment

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// wantLocation expects no batch if want is zero.
func wantLocation(t *testing.T, s *Segment, offset, end int64, want Location) {
	t.Helper()
	if got, found, err := s.Find(offset, end); got != want || found != (want != Location{}) || err != nil {
		t.Errorf("Find(%d, %d) = %+v, %v, %v, want %+v", offset, end, got, found, err, want)
	}
}

func TestOnlyRecentFreshBatchesAreFoundWithoutReads(t *testing.T) {
	const n = maxRecentBatches + 1
	d := newDisk(t)
	s := d.create(t)
	for i := range int64(n) {
		add(t, s, nth(t, i))
	}
	d.inject = failing(faultfs.ReadAt, "", syscall.EACCES)
	for i := int64(1); i < n; i++ {
		want := Location{Pos: 200 * i, SizeBytes: 200, BaseOffset: 100 + 2*i, LastOffset: 101 + 2*i}
		wantLocation(t, s, want.BaseOffset, 200*n, want)
		wantLocation(t, s, want.LastOffset, 200*n, want)
	}
	wantRead := func(what string, offset int64) {
		t.Helper()
		if _, _, err := s.Find(offset, 200*n); !errors.Is(err, syscall.EACCES) {
			t.Errorf("%s: got %v, want the error of a read", what, err)
		}
	}
	wantRead("earlier batch", 100)
	later := s.env.Clock().Add(freshAge)
	s.env.Clock = func() time.Time { return later }
	wantRead("batch that is no longer fresh", 110)
}

func TestRecentBatchesFollowTheLog(t *testing.T) {
	s := written(t, 5)
	wantLocation(t, s, 108, 800, Location{})

	must.Succeed(t, keepWriter(s.Truncate(104, 400)))
	if at, ok := s.findRecent(104, 1000); ok {
		t.Errorf("found the truncated batch %+v", at)
	}

	add(t, s, sized(t, 107, 700, 2000))
	for offset := int64(104); offset <= 107; offset++ {
		wantLocation(t, s, offset, 1100, Location{Pos: 400, SizeBytes: 700, BaseOffset: 107, LastOffset: 107})
	}
	wantLocation(t, s, 108, 1100, Location{})

	must.Succeed(t, writerOf(s).Finish())
	if tail := s.tail.Load(); tail != nil {
		t.Errorf("an inactive segment keeps %d locations", len(tail.recent))
	}
}
