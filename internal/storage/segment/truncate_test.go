package segment

import (
	"bytes"
	"errors"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestAppendOnAFullDiskLeavesNoTrace(t *testing.T) {
	for _, kind := range fileKinds[:3] {
		for n := range int64(5) {
			d := newDisk(t)
			s := d.create(t)
			var batches []record.Batch
			for i := range int64(7) {
				batches = append(batches, sized(t, 100+2*n+i, 300, 5000+i))
			}
			for i := range int64(10) {
				if i == n {
					must.Succeed(t, errors.Join(s.Flush(), d.appendOnFullDisk(s, kind, batches...), s.Flush()))
					d.wantDurable(t)
				}
				add(t, s, nth(t, i))
			}
			must.Succeed(t, s.files().checkPages())
			wantSameFiles(t, s, written(t, 10))
		}
	}
}

func TestFailedUndoDoesNotCountAsAFullDisk(t *testing.T) {
	d := newDisk(t)
	s := d.create(t)
	add(t, s, nth(t, 0))
	d.inject = func(faultfs.Op, string) error { return syscall.ENOSPC }
	if err := appendBatch(s, nth(t, 1)); err == nil || vfs.IsFull(err) {
		t.Errorf("append: %v", err)
	}
}

// eachTruncation runs a test with Truncate and with Replace.
func eachTruncation(t *testing.T, test func(t *testing.T, truncate func(s *Segment, offset int64) *Segment)) {
	for _, name := range []string{"Truncate", "Replace"} {
		t.Run(name, func(t *testing.T) {
			test(t, func(s *Segment, offset int64) *Segment {
				pos, err := s.TruncationPosition(offset, sizeOf(t, s))
				must.Succeed(t, err)
				if name == "Replace" {
					s = s.Replace(pos)
				}
				must.Succeed(t, keepWriter(s.Truncate(offset, pos)))
				return s
			})
		})
	}
}

func TestTruncationEqualsAShorterSegment(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		for offset := int64(100); offset <= 116; offset++ {
			s := truncate(unsealed(t, 8), offset)
			wantTrust(t, s, compared, 0)
			wantSameFiles(t, s, written(t, (offset-100)/2))
		}
	})
}

func TestTruncatedSegmentNeedsANewSeal(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		if truncate(sealed(t, written(t, 8)), 104).Sealed() {
			t.Error("the seal of the longer segment still counts")
		}
	})
}

// The index leads straight to the truncation point, so the truncation itself is the first to meet the corruption before
// it.
func TestTruncationJustAfterUnknownCorruption(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s := written(t, 20)
		corrupt(t, s, layout.Log, flip(8*200+16))
		s = truncate(s, 119)
		wantLargest(t, s, 1007)
		if d := s.Corruption(); len(d) != 1 || d[0].Pos != 1600 || d[0].End != 1800 {
			t.Errorf("damage %+v", d)
		}
	})
}

func TestCorruptionAfterATruncationCountsAsNew(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s := unsealed(t, 20)
		corrupt(t, s, layout.Log, flip(19*200+150))
		wantNewest(t, s, 136)
		s = truncate(s, 122)
		corrupt(t, s, layout.Log, flip(10*200+16))
		wantNewest(t, s, 118)
	})
}

func TestReplacedSegmentLeavesItsSuccessorAlone(t *testing.T) {
	old := unsealed(t, 20)
	wantFound(t, old, 1010, 120)
	before := content(t, old, layout.Log)[:1000]
	fresh, err := segmentOf(old.Replace(1000).Truncate(110, 1000))
	must.Succeed(t, err)
	for i := range int64(20) {
		add(t, fresh, sized(t, 110+i, 333, 2000+i))
	}
	entries := content(t, fresh, layout.OffsetIndex)

	held := make([]byte, len(before))
	must.Succeed(t, readFull(old.Log(), held, 0))
	if !bytes.Equal(held, before) {
		t.Error("the bytes of a reader changed")
	}
	if err := readFull(old.Log(), held, 1); !errors.Is(err, ErrChanged) {
		t.Errorf("a read of one truncated byte: %v", err)
	}
	if err := recheck(old); !errors.Is(err, errReplaced) {
		t.Errorf("recheck: %v", err)
	}
	if _, ok, _ := old.Seal(); ok {
		t.Error("the old segment got a seal")
	}
	sc := old.scan(1666, 4000, scanOptions{skipCorruption: true}) // where an entry of the new index points
	sc.next()
	sc.close()
	if n := old.env.Metrics.Corruptions.Load(); n != 0 || !bytes.Equal(content(t, fresh, layout.OffsetIndex), entries) {
		t.Errorf("%d damages were reported, or the new index changed", n)
	}
	wantFound(t, fresh, 2010, 120)
}

func TestTruncatedSegmentGrowsPastItsFormerSuccessor(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s := unsealed(t, 4)
		s.SetLimit(108)
		s = truncate(s, 104)
		add(t, s, nth(t, 9))
		wantFound(t, s, 1009, 118)
	})
}

func TestTruncationKeepsOnlyTheCorruptionBeforeIt(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		s := unsealed(t, 10)
		corrupt(t, s, layout.Log, flip(2*200+150))
		corrupt(t, s, layout.Log, flip(6*200+150))
		must.Succeed(t, recheck(s))
		s = truncate(s, 110)
		for i := int64(5); i < 10; i++ {
			add(t, s, nth(t, i))
		}
		wantFound(t, s, 1006, 112)
		if good, err := s.verify(0, 2000, 2000); good != 400 || err != nil || len(s.Corruption()) != 1 {
			t.Errorf("good up to %d, %v, damage %v; want only that at 400", good, err, s.Corruption())
		}
		if roll, err := writerOf(s).ShouldRoll(RollParams{LastOffset: 120, SegmentBytes: 1 << 20}); !roll || err != nil {
			t.Errorf("a damaged segment takes more appends: %v", err)
		}
	})
}

// Whatever was read before, and in whatever order, a read ends before the corrupt batch.
func TestUnreadBatchesAreStillVerifiedAfterATruncation(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		for bad := range int64(4) {
			s := unsealed(t, 6)
			corrupt(t, s, layout.Log, flip(int(bad)*200+150))
			for _, i := range []int64{3, 0, 2, 1, 5} {
				if i != bad {
					_, err := s.verify(200*i, 200*i+200, 1200)
					must.Succeed(t, err)
				}
			}
			if good, err := truncate(s, 108).verify(0, 800, 800); good != 200*bad || err != nil {
				t.Errorf("good up to %d, %v, want %d", good, err, 200*bad)
			}
		}
	})
}

func TestPreallocatedLogEndsWithItsLastBatch(t *testing.T) {
	cfg := testConfig
	cfg.PreallocateBytes = 1000
	d := newDisk(t)
	s, err := segmentOf(Create(d.env(), 100, cfg))
	must.Succeed(t, err)
	add(t, s, nth(t, 0))
	before := content(t, s, layout.Log)
	must.Succeed(t, d.appendOnFullDisk(s, layout.TimeIndex, nth(t, 1), nth(t, 2), nth(t, 3)))
	if len(before) != 1000 || !bytes.Equal(content(t, s, layout.Log), before) {
		t.Error("the undo has not restored the preallocated file")
	}
	wantSameFiles(t, s, written(t, 1))
}

func TestLateReaderOfAReplacedSegmentWritesNothing(t *testing.T) {
	d := storedSegment(t, 4000)
	old := d.open()
	fresh, err := segmentOf(old.Replace(12000).Truncate(106, 12000))
	must.Succeed(t, errors.Join(err, fresh.Flush()))
	d.inject = func(op faultfs.Op, name string) error {
		if op.Mutates() && op != faultfs.Open {
			t.Errorf("%s %s", op, name)
		}
		return nil
	}
	_, exportErr := old.IndexFiles()
	for i, err := range []error{exportErr, old.rebuildTxns("test"), old.rebuild(old.files(), "test"), recheck(old)} {
		if !errors.Is(err, errReplaced) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	old.StoreSummary()
	old.flush.dirty.Store(true)
	must.Succeed(t, old.Flush())
	old.Release()
}

func TestTruncationAtALostOffsetRemovesTheCorruption(t *testing.T) {
	for offset := int64(102); offset < 112; offset++ {
		s, bad := unsealed(t, 6), (offset-100)/2
		corrupt(t, s, layout.Log, flip(int(bad)*200+16))
		if pos, err := s.TruncationPosition(offset, 1200); pos != 200*bad || err != nil {
			t.Errorf("offset %d: position %d, %v, want %d", offset, pos, err, 200*bad)
		}
	}
}

func TestAgeCountsFromTheBatchThatIsFirstNow(t *testing.T) {
	eachTruncation(t, func(t *testing.T, truncate func(*Segment, int64) *Segment) {
		wantFirst := func(s *Segment, ts int64) {
			t.Helper()
			for _, age := range []int64{10, 11} {
				roll, err := writerOf(s).ShouldRoll(
					RollParams{MaxTimestamp: ts + age, LastOffset: 200, SegmentBytes: 1 << 20, SegmentMs: 10})
				if roll != (age > 10) || err != nil {
					t.Errorf("%d ms after the first batch: roll %v, %v", age, roll, err)
				}
			}
		}
		s := truncate(unsealed(t, 3), 104)
		wantFirst(s, 1000)
		s = truncate(s, 100)
		add(t, s, nth(t, 5))
		add(t, s, nth(t, 6))
		wantFirst(s, 1005)
	})
}
