package scrub_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// agedLog has two sealed segments that are due to be read again.
func agedLog(t *testing.T) (*logtest.Log, scrub.Options) {
	l := logtest.Open(t, nil)
	l.AddSegments(2)
	l.NowMs += time.Hour.Milliseconds()
	return l, scrub.Options{RereadAfter: time.Hour, Clock: l.Now, Reread: new(atomic.Int64)}
}

func TestUnreadableSegmentIsSkippedButNotItsSuccessor(t *testing.T) {
	l, o := agedLog(t)
	var c scrub.Scrubber
	l.Intercept = func(_ faultfs.Op, name string) error {
		if strings.HasSuffix(name, layout.FileName(3, layout.Log)) {
			return syscall.EACCES
		}
		return nil
	}
	if _, done, err := c.Step(l, 1<<20, o); done || !errors.Is(err, syscall.EACCES) {
		t.Fatalf("the first step: done %t, error %v", done, err)
	}
	if _, done, err := c.Step(l, 1<<20, o); !done || err != nil {
		t.Fatalf("the second step: done %t, error %v", done, err)
	}
	l.Intercept = nil
	must.Succeed(t, l.TruncateTo(0))
	l.AddSegments(2)
	l.NowMs += time.Hour.Milliseconds()
	if _, done, err := c.Step(l, 1<<20, o); !done || err != nil || o.Reread.Load() != 3 {
		t.Errorf("after a truncation: done %t, error %v, %d segments read", done, err, o.Reread.Load())
	}
}

// A topic that is compacted often must not keep the scrub from finishing a segment.
func TestCheckOutlastsChangesToOtherSegments(t *testing.T) {
	l, o := agedLog(t)
	var c scrub.Scrubber
	for range 3 {
		_, _, err := c.Step(l, 1, o)
		if must.Value(l.Snapshot(logview.None)).Segments[0].Shared() {
			t.Fatal("the segment is referenced between steps")
		}
		l.Append(l.NowMs)
		must.Succeed(t, err, l.TruncateTo(6))
	}
	if o.Reread.Load() != 1 {
		t.Errorf("%d segments read", o.Reread.Load())
	}
}

func TestPassEndsAlthoughItTakesLongerThanTheInterval(t *testing.T) {
	l, o := agedLog(t)
	var c scrub.Scrubber
	for pass := int64(1); pass <= 2; pass++ {
		done, err := false, error(nil)
		for step := 0; step < 20 && !done && err == nil; step++ {
			_, done, err = c.Step(l, 1, o)
			l.NowMs += o.RereadAfter.Milliseconds()
		}
		if !done || err != nil || o.Reread.Load() != 2*pass {
			t.Fatalf("pass %d: done %t, error %v, %d segments read", pass, done, err, o.Reread.Load())
		}
	}
}

func TestSegmentIsCheckedAgainAfterAFullDisk(t *testing.T) {
	l, o := agedLog(t)
	var c scrub.Scrubber
	name := filepath.Join(l.Dir(), layout.FileName(0, layout.TimeIndex))
	want := must.Value(vfs.ReadFile(l.Disk, name))
	must.Succeed(t, l.Disk.FlipBit(name, 5, 0))
	l.Intercept = logtest.DiskFull
	if _, _, err := c.Step(l, 1<<20, o); err == nil {
		t.Fatal("the index was rebuilt on a full disk")
	}
	for range 2 { // the rest of this pass, and the next one
		if _, done, err := c.Step(l, 1<<20, o); !done || err != nil {
			t.Fatalf("done %t, error %v", done, err)
		}
		l.Intercept = nil
	}
	if got := must.Value(vfs.ReadFile(l.Disk, name)); !bytes.Equal(got, want) {
		t.Errorf("time index %x, want %x", got, want)
	}
}

func TestCloseWritesIndexesThatWereRebuiltOnAFullDisk(t *testing.T) {
	l, o := agedLog(t)
	name := filepath.Join(l.Dir(), layout.FileName(0, layout.TimeIndex))
	want := must.Value(vfs.ReadFile(l.Disk, name))
	must.Succeed(t, l.Disk.FlipBit(name, 5, 0))
	l.Intercept = logtest.DiskFull
	if _, _, err := new(scrub.Scrubber).Step(l, 1<<20, o); err == nil {
		t.Fatal("the index was rebuilt on a full disk")
	}
	l.Intercept = nil
	must.Succeed(t, l.Close())
	if got, err := vfs.ReadFile(l.Disk, name); !bytes.Equal(got, want) {
		t.Errorf("time index %x and error %v, want %x", got, err, want)
	}
}
