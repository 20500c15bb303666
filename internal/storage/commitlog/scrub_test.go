package commitlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// month is how old a seal may become in these tests.
const month = 30 * 24 * time.Hour

// after closes the log and opens it again, as a broker does some time later.
func (w *testLog) after(t *testing.T, later time.Duration) {
	t.Helper()
	must.Succeed(t, w.close())
	w.nowMs += later.Milliseconds()
	must.Succeed(t, w.open())
	w.rereadAfter = month
}

// corruptSealed flips a bit in the middle batch of the second segment, where a seal has no sum.
func (w *testLog) corruptSealed(t *testing.T) {
	t.Helper()
	must.Succeed(t, w.corrupt(command{"spoil", map[string]string{
		"file": layout.FileName(3, layout.Log), "at": "130", "xor": "4",
	}}))
}

// TestScrubReadsSealedSegmentsAgain has bit rot after a segment was sealed: when the seal is old enough the scrub finds
// it, and the corrupt batch is served no more, after the next startup neither.
func TestScrubReadsSealedSegmentsAgain(t *testing.T) {
	w := threeSegments(t)
	w.after(t, 0)
	w.corruptSealed(t)
	var log strings.Builder
	w.logger = slog.New(slog.NewTextHandler(&log, nil))
	w.after(t, month/2)
	scrubAll(t, w)
	if m := w.log.o.Metrics; m.Reread.Load() != 0 || m.Segment.Corruptions.Load() != 0 {
		t.Errorf("after half of the time: %d segments read again", m.Reread.Load())
	}
	w.after(t, month/2)
	scrubAll(t, w)
	if m := w.log.o.Metrics; m.Reread.Load() != 2 || m.Segment.Corruptions.Load() != 1 ||
		m.Segment.CorruptBytes.Load() == 0 {
		t.Errorf("when it is time: %d segments read again, %d damages", m.Reread.Load(), m.Segment.Corruptions.Load())
	}
	for _, want := range []string{"partition=t-0", layout.FileName(3, layout.Log), "offset 4"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not tell %q:\n%s", want, log.String())
		}
	}
	for _, when := range []string{"at once", "after a restart"} {
		if _, err := w.log.Read(4, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: 9}); !errors.Is(err, ErrCorruptMessage) {
			t.Errorf("%s: read of the damaged batch: %v", when, err)
		}
		got, err := w.readAround()
		must.Succeed(t, err)
		must.Succeed(t, w.checkTimes(got))
		if len(got) != 8 {
			t.Errorf("%s: %d records are served, want all but one of 9", when, len(got))
		}
		w.after(t, 0)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestScrubContinuesWithItsSchedule reads one segment in each run of the broker: the next run does not begin again.
func TestScrubContinuesWithItsSchedule(t *testing.T) {
	w := threeSegments(t)
	w.after(t, month)
	for run := range 3 {
		_, done, err := w.scrub(1)
		for err == nil && !done && w.log.o.Metrics.Reread.Load() == 0 {
			_, done, err = w.scrub(1)
		}
		must.Succeed(t, err)
		if n, want := w.log.o.Metrics.Reread.Load(), int64(min(1, 2-run)); n != want {
			t.Errorf("run %d: %d segments read again, want %d", run, n, want)
		}
		w.after(t, time.Minute)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestScrubFindsRotInIndexes corrupts an entry in the middle of an index under a log that uses it.
func TestScrubFindsRotInIndexes(t *testing.T) {
	for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex} {
		w := threeSegments(t)
		w.after(t, month)
		must.Succeed(t, w.check())
		name := testDir + "/" + layout.FileName(3, suffix)
		good, err := vfs.ReadFile(w.mem, name)
		must.Succeed(t, err)
		must.Succeed(t, w.corrupt(command{"spoil",
			map[string]string{"file": layout.FileName(3, suffix), "at": "3", "xor": "1"}}))
		scrubAll(t, w)
		if now, err := vfs.ReadFile(w.mem, name); err != nil || string(now) != string(good) {
			t.Errorf("%s: %x %v, want %x", suffix, now, err, good)
		}
		must.Succeed(t, w.check())
		must.Succeed(t, w.log.Abandon())
	}
}

// TestInvalidSeal has a scrub that finds more than a seal can hold: the old seal must not be taken later.
func TestInvalidSeal(t *testing.T) {
	w := threeSegments(t)
	w.after(t, 0)
	must.Succeed(t, w.log.seals.Invalidate(3))
	must.Succeed(t, w.close())
	stored, err := verification.Read(w.mem, testDir)
	must.Succeed(t, err)
	if _, ok := stored[0]; !ok || len(stored) != 1 {
		t.Errorf("seals of %v, want that of segment 0 alone", stored)
	}
}

// The seals of the first release prove too little, so the segment is verified and sealed again, once.
func TestSealsOfDataFormat1(t *testing.T) {
	w := newTestLog(t, smallConfig())
	w.nowMs, w.clean = 1_798_000_000_000, true
	const dir = "testdata/data-format-1"
	entries, err := os.ReadDir(dir)
	must.Succeed(t, err)
	for _, e := range entries {
		data, err := os.ReadFile(filepath.Join(dir, e.Name()))
		must.Succeed(t, err)
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, testDir+"/"+e.Name(), data))
	}
	for run, want := range []int64{1, 0} {
		must.Succeed(t, w.open())
		w.rereadAfter = month
		scrubAll(t, w)
		m := w.log.o.Metrics
		if m.Seals.Load() != want || m.Reread.Load() != 0 || m.Segment.SealsInvalid.Load() != 0 {
			t.Errorf("run %d: %d segments sealed, want %d; %d read again, %d seals invalid", run, m.Seals.Load(), want,
				m.Reread.Load(), m.Segment.SealsInvalid.Load())
		}
		must.Succeed(t, w.close())
	}
	if seal := must.Value(verification.Read(w.mem, testDir))[0]; seal.SizeBytes != 826 {
		t.Errorf("the seal of segment 0 is %+v", seal)
	}
}

// TestSealsFileStaysSmall renews seals many times: what does not count any more goes.
func TestSealsFileStaysSmall(t *testing.T) {
	w := threeSegments(t)
	for range 200 {
		w.rereadAfter = time.Millisecond
		w.nowMs += 10
		scrubAll(t, w)
	}
	info, err := w.mem.Stat(testDir + "/" + verification.File)
	must.Succeed(t, err)
	if info.Size() > 20_000 {
		t.Errorf("%d bytes for 2 segments", info.Size())
	}
	w.after(t, 0)
	scrubAll(t, w)
	if n := w.log.o.Metrics.Seals.Load() + w.log.o.Metrics.Reread.Load(); n != 0 {
		t.Errorf("%d segments were read again after a restart", n)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestRereadFailures lets each I/O of a scrub fail that reads sealed segments again, one of them corrupt since. The
// next scrub, in the same run or after a restart, finds the corruption.
func TestRereadFailures(t *testing.T) {
	w := threeSegments(t)
	must.Succeed(t, w.close())
	w.corruptSealed(t)
	w.nowMs += month.Milliseconds()
	var after *testLog
	fresh := func() vfs.FS {
		after = w.crash(rand.New(rand.NewPCG(1, 1)), 1)
		after.clean = true
		return after.mem
	}
	corrupt := func() error {
		_, err := after.log.Read(4, ReadOptions{MaxBytes: 1, UpTo: 9})
		if !errors.Is(err, ErrCorruptMessage) {
			return fmt.Errorf("read of the damaged batch: %w", err)
		}
		return nil
	}
	faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
		after.fs = fsys
		if err := after.open(); err != nil {
			return err
		}
		after.rereadAfter = month
		_, done, err := after.scrub(1 << 20)
		if err == nil && done {
			must.Succeed(t, corrupt())
		}
		must.Succeed(t, after.log.Abandon())
		after.fs, after.clean = after.mem, true
		must.Succeed(t, after.open())
		after.rereadAfter = month
		scrubAll(t, after)
		must.Succeed(t, corrupt())
		must.Succeed(t, after.log.Abandon())
		return err
	})
}

// An operator copies a corrupt segment from another replica. It has the same fingerprint.
func TestSealedCorruptionEndsWithItsBytes(t *testing.T) {
	w := threeSegments(t)
	w.after(t, 0)
	w.corruptSealed(t)
	w.after(t, month)
	scrubAll(t, w)
	if _, corrupt := w.log.FirstCorruption(); !corrupt {
		t.Fatal("the scrub finds no damage")
	}
	w.corruptSealed(t) // flips the bit back
	w.after(t, 0)
	if got, err := readAll(w.log); err != nil || len(got) != 9 {
		t.Errorf("%d of 9 records are served: %v", len(got), err)
	}
}

func TestScrubOfALogThatIsClosedMeanwhile(t *testing.T) {
	r := withCorruptBatch(t, 1)
	r.rereadAfter = month
	r.nowMs += month.Milliseconds()
	r.inject = func(faultfs.Op, string) error { return errors.Join(r.log.Abandon(), os.ErrNotExist) }
	if _, done, err := r.scrub(1 << 20); !done || !errors.Is(err, ErrClosed) {
		t.Errorf("got %t, %v; want true, ErrClosed", done, err)
	}
}
