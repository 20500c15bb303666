package segment

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// rebuildAll replaces all three indexes, if the transaction index is corrupt.
func rebuildAll(s *Segment) error { return s.rebuild(s.files(), "test") }

// grow appends a batch and an abort for each step in [from, to).
func grow(t *testing.T, s *Segment, from, to int64) *Segment {
	for i := from; i < to; i++ {
		add(t, s, sized(t, 100+2*i, 300, 1000+i))
		must.Succeed(t, appendAbort(s, abortMarker(t, 101+2*i, i)))
	}
	return s
}

// finishedFiles returns the files of a segment that has grown by n steps without any fault.
func finishedFiles(t *testing.T, n int64) map[string]string {
	d := newDisk(t)
	must.Succeed(t, writerOf(grow(t, d.create(t), 0, n)).Finish())
	return d.files(t)
}

// duringEachRead rebuilds the indexes of a segment of five steps, and calls action from within the first read, then in
// a new run from within the second, and so on. If action needs a lock that the read holds, it deadlocks.
func duringEachRead(t *testing.T, action func(*disk, *Segment), check func(*disk, *Segment, error)) {
	for n := 1; ; n++ {
		d, reads := newDisk(t), 0
		s := grow(t, d.create(t), 0, 5)
		corrupt(t, s, layout.TxnIndex, flip(17))
		d.inject = func(op faultfs.Op, _ string) error {
			if op == faultfs.ReadAt {
				if reads++; reads == n {
					action(d, s)
				}
			}
			return nil
		}
		err := rebuildAll(s)
		d.inject = nil
		if reads < n {
			return
		}
		check(d, s, err)
	}
}

func TestWriterContinuesDuringARebuild(t *testing.T) {
	for _, roll := range []bool{false, true} {
		duringEachRead(t, func(d *disk, s *Segment) {
			must.Value(writerOf(s).ShouldRoll(RollParams{LastOffset: 120, SegmentBytes: 1 << 20, SegmentMs: 1 << 20}))
			must.Succeed(t, d.appendOnFullDisk(s, layout.TimeIndex, sized(t, 110, 600, 5000), sized(t, 111, 600, 5001)))
			grow(t, s, 5, 9)
			if roll {
				must.Succeed(t, writerOf(grow(t, s, 9, 12)).Finish())
			}
			must.Succeed(t, s.Flush())
		}, func(d *disk, s *Segment, err error) {
			must.Succeed(t, err)
			if !roll {
				must.Succeed(t, errors.Join(writerOf(grow(t, s, 9, 12)).Finish(), s.Flush()))
			}
			wantLargest(t, s, 1011)
			d.afterPowerLoss().wantFiles(t, finishedFiles(t, 12))
		})
	}
}

func TestRebuildFindsAbortsBeforeTheWriterAddsThem(t *testing.T) {
	s := written(t, 1)
	markers := []record.Batch{abortMarker(t, 102, 1), abortMarker(t, 103, 2)}
	must.Succeed(t, errors.Join(appendBatch(s, markers...), rebuildAll(s)))
	for _, marker := range markers {
		must.Succeed(t, s.AppendAborted(abortEntry(marker.Header())))
	}
	if got := collect(t, s); len(got) != 2 {
		t.Errorf("aborted transactions: %v", got)
	}
}

func TestLateRebuildLeavesTheDirectoryAlone(t *testing.T) {
	for name, leave := range map[string]func(*Segment){
		"closed":   (*Segment).ReleaseNames,
		"deleted":  func(s *Segment) { must.Succeed(t, s.Delete()) },
		"replaced": func(s *Segment) { must.Value(s.Replace(300).Truncate(101, 300)) },
	} {
		t.Run(name, func(t *testing.T) {
			var want map[string]string
			duringEachRead(t, func(d *disk, s *Segment) {
				leave(s)
				want = d.files(t)
				for file := range want {
					if strings.Count(file, ".") > 2 { // a temporary file of the rebuild
						delete(want, file)
					}
				}
			}, func(d *disk, _ *Segment, err error) {
				if !errors.Is(err, errReplaced) {
					must.Succeed(t, err)
				}
				d.wantFiles(t, want)
			})
		})
	}
}

func TestRenamedDirectoryCausesNoRebuild(t *testing.T) {
	d := storedSegment(t, 200)
	s := d.open()
	must.Succeed(t, d.Rename("/d", "/moved"))
	if _, err := s.LargestTimestamp(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("error %v", err)
	}
	wantTrust(t, s, unchecked, 0)
}

func TestSearchInReplacedIndexesStartsOver(t *testing.T) {
	s, calls := written(t, 20), 0
	must.Value(s.useIndexes(func(f *fileSet) error {
		if calls++; calls == 1 {
			must.Succeed(t, rebuildAll(s))
		}
		_, _, err := f.offsets.Lookup(120)
		return err
	}))
	if calls != 2 {
		t.Errorf("%d searches, want 2", calls)
	}
}

func TestRebuildOnAFullDiskServesFromMemory(t *testing.T) {
	d := newDisk(t)
	s := grow(t, d.create(t), 0, 7)
	corrupt(t, s, layout.TxnIndex, flip(17))
	corrupt(t, s, layout.TimeIndex, flip(7))
	d.inject = failing(faultfs.WriteAt, DeletedSuffix, syscall.ENOSPC)
	wantFound(t, s, 1003, 106)
	wantFound(t, grow(t, s, 7, 9), 1008, 116)
	if got, want := collect(t, s), collect(t, grow(t, written(t, 0), 0, 9)); !slices.Equal(got, want) {
		t.Errorf("aborted transactions %v, want %v", got, want)
	}
	if err := writerOf(s).Finish(); !vfs.IsFull(err) {
		t.Errorf("a roll with an outdated transaction index: %v", err)
	}
	d.inject = nil
	must.Succeed(t, errors.Join(writerOf(s).Finish(), s.Flush()))
	if _, ok, _ := s.Seal(); ok || presentFiles(s.env, 100)&(HasIndex|HasTime) != 0 {
		t.Errorf("sealed: %t; files: %b", ok, presentFiles(s.env, 100))
	}
	sealed(t, s)
	d.wantFiles(t, finishedFiles(t, 9))
}

func TestCrashDuringARebuildLeavesOldOrNewFiles(t *testing.T) {
	intact := storedSegment(t, 200)
	d := intact.with(t, layout.TxnIndex, flip(9)).with(t, layout.OffsetIndex, flip(15))
	before, after, rng := d.files(t), intact.files(t), rand.New(rand.NewPCG(1, 1))
	d.inject = func(op faultfs.Op, _ string) error {
		for _, keep := range []float64{0, 0.5, 1} {
			crashed := (&disk{Mem: d.CrashClone(rng, keep)}).files(t)
			for name := range before {
				if crashed[name] != before[name] && crashed[name] != after[name] {
					t.Errorf("a crash before %s leaves %s with %d bytes", op, name, len(crashed[name]))
				}
			}
		}
		return nil
	}
	must.Succeed(t, rebuildAll(d.open()))
	d.afterPowerLoss().wantFiles(t, after)
}

// A rebuild of the transaction index would sync the directory too.
func TestRebuiltOffsetIndexIsDurable(t *testing.T) {
	intact := storedSegment(t, 200)
	d := intact.with(t, layout.OffsetIndex, flip(15))
	must.Succeed(t, rebuildAll(d.open()))
	d.afterPowerLoss().wantFiles(t, intact.files(t))
}

func TestIndexesRebuiltDuringAnOutageAreCompletedAfterIt(t *testing.T) {
	for name, rebuild := range map[string]func(*Segment){
		"all":          func(s *Segment) { must.Succeed(t, rebuildAll(s)) },
		"transactions": func(s *Segment) { collect(t, s) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, roll := range []bool{false, true} {
				d := newDisk(t)
				s := grow(t, d.create(t), 0, 5)
				if roll {
					must.Succeed(t, writerOf(s).Finish())
					s.SetLimit(110)
				}
				d.inject = failing(faultfs.ReadAt, "", syscall.EIO)
				rebuild(s)
				later := s.env.Clock().Add(unreadableBackoff)
				s.env.Clock = func() time.Time { return later }
				incomplete := s.files().txns
				d.inject = func(faultfs.Op, string) error {
					if !s.Corrupt() && s.TxnsReady() && s.current.load().txns == incomplete {
						t.Error("the batches are readable, and the transaction index that lacks them is trusted")
					}
					return nil
				}
				must.Succeed(t, errors.Join(s.RetryUnreadable(), writerOf(s).Finish()))
				wantLargest(t, s, 1004)
				d.wantFiles(t, finishedFiles(t, 5))
			}
		})
	}
}

func TestTruncationDropsAbortsAfterATemporaryReadError(t *testing.T) {
	d := newDisk(t)
	s := grow(t, d.create(t), 0, 5)
	pos := must.Value(s.TruncationPosition(106, sizeOf(t, s)))
	d.inject = func(op faultfs.Op, name string) error {
		err := failing(faultfs.ReadAt, layout.TxnIndex, syscall.EIO)(op, name)
		if err != nil {
			d.inject = nil
		}
		return err
	}
	must.Succeed(t, must.Value(s.Truncate(106, pos)).Finish())
	d.wantFiles(t, finishedFiles(t, 3))
}
