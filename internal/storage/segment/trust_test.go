package segment

import (
	"math"
	"sync"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// uniform returns an active segment in which batch i has the offset i and the timestamp 1000+10i. Entry i of both
// indexes belongs to batch i+1. The first batch has a value of firstBytes, and the others are small.
func uniform(t *testing.T, n int64, firstBytes int) *Segment {
	s, err := segmentOf(Create(testEnv(t), 0, Config{MaxIndexBytes: 1 << 17, PreallocateBytes: int64(firstBytes) + 100*n}))
	must.Succeed(t, err)
	add(t, s, steps(t, 0, 1000, 1, firstBytes, record.None))
	for i := int64(1); i < n; i++ {
		add(t, s, steps(t, i, 1000+10*i, 1, 1, record.None))
	}
	return s
}

func collect(t *testing.T, s *Segment) []index.AbortedTxn {
	t.Helper()
	txns, _, err := s.CollectAborted(0, math.MaxInt64)
	must.Succeed(t, err)
	return txns
}

func TestTrustOfASmallSegment(t *testing.T) {
	s := written(t, 20)
	wantTrust(t, s, compared, 0)
	s = restart(t, s)
	wantTrust(t, s, unchecked, 0)
	wantLargest(t, s, 1019)
	wantTrust(t, s, endsChecked, 0)
	wantFound(t, s, 1010, 120)
	wantTrust(t, s, compared, 0)
	if s.Verified() {
		t.Error("comparing headers verifies no checksums, but the log counts as proven")
	}
}

func TestTrustOfALargeSegment(t *testing.T) {
	s := restart(t, uniform(t, 20, fullCheckBytes))
	wantFound(t, s, 1100, 10)
	wantTrust(t, s, endsChecked, 0)
	if s.TxnsReady() {
		t.Error("the transaction index counts as checked")
	}
	collect(t, s)
	wantTrust(t, s, compared, 0)

	// A wrong entry goes unnoticed until a lookup uses it.
	for i, kind := range []string{layout.OffsetIndex, layout.TimeIndex} {
		s = reopen(s)
		corrupt(t, s, kind, flip(9*entrySize[kind]+7))
		wantFound(t, s, 1050, 5)
		wantTrust(t, s, endsChecked, int64(i))
		wantFound(t, s, 1105, 11)
		wantTrust(t, s, compared, int64(i+1))
	}
}

var entrySize = map[string]int{layout.OffsetIndex: index.OffsetEntrySize, layout.TimeIndex: index.TimeEntrySize}

func TestTrustFromASeal(t *testing.T) {
	s := sealed(t, written(t, 20))
	(Recovering{s}).RequireRebuild() // the seal overrides it
	wantLargest(t, s, 1019)
	wantTrust(t, s, compared, 0)
	if !s.Sealed() || !s.Verified() {
		t.Errorf("sealed %v, proven %v", s.Sealed(), s.Verified())
	}

	// The seal does not cover the middle of a large index.
	s = sealed(t, uniform(t, 6000, 100))
	corrupt(t, s, layout.TimeIndex, flip(2999*index.TimeEntrySize+7))
	wantFound(t, s, 1050, 5)
	collect(t, s)
	wantTrust(t, s, endsChecked, 0)
	wantFound(t, s, 31005, 3001)
	wantTrust(t, s, compared, 1)
}

func TestRequireRebuild(t *testing.T) {
	s := unsealed(t, 20)
	(Recovering{s}).RequireRebuild()
	wantLargest(t, s, 1019)
	wantTrust(t, s, compared, 1)
}

func TestTrustOfAnActivatedSegment(t *testing.T) {
	s := unsealed(t, 20)
	must.Succeed(t, keepWriter(s.Activate(140)))
	for i := int64(20); i < 30; i++ {
		add(t, s, nth(t, i))
	}
	wantTrust(t, s, endsChecked, 0)
	wantFound(t, s, 1029, 158)
	wantTrust(t, s, compared, 0) // the new entries are not mistaken for entries past the end
}

func TestUnloadResetsTrustOnlyAfterARebuildInMemory(t *testing.T) {
	s := unsealed(t, 20)
	wantFound(t, s, 1010, 120)
	must.Succeed(t, s.Unload())
	wantTrust(t, s, compared, 0)

	corrupt(t, s, layout.TimeIndex, removed)
	s.env.Files = filecache.New(vfs.Overlay(s.env.Files.FS()), 8)
	s = reopen(s)
	wantFound(t, s, 1010, 120)
	must.Succeed(t, s.Unload())
	wantTrust(t, s, unchecked, 1)
	wantFound(t, s, 1010, 120)
	wantTrust(t, s, compared, 2)
}

func TestFailedCheckRaisesNoTrust(t *testing.T) {
	s := unsealed(t, 20)
	fsys := s.env.Files.FS()
	must.Succeed(t, fsys.Rename(s.LogName(), "/d/away"))
	if _, _, err := s.Find(120, 4000); err == nil || s.trusts(endsChecked) {
		t.Errorf("without the log: level %d, %v", s.current.load().level, err)
	}
	must.Succeed(t, fsys.Rename("/d/away", s.LogName()))
	wantFound(t, s, 1010, 120)
}

// Each fault is found by the first check that can see it, and the rebuild restores the original bytes.
func TestWrongIndexesAreRebuilt(t *testing.T) {
	for name, c := range map[string]struct {
		kind   string
		fault  fault
		atEnds bool // the quick check finds it
	}{
		"no offset index":      {layout.OffsetIndex, removed, true},
		"no time index":        {layout.TimeIndex, removed, true},
		"torn entry":           {layout.OffsetIndex, shorten(3), true},
		"zeros":                {layout.TimeIndex, addZeros(24), true},
		"no closing entry":     {layout.TimeIndex, shorten(12), true},
		"empty time index":     {layout.TimeIndex, emptied, true},
		"wrong last position":  {layout.OffsetIndex, flip(5*8 + 7), true},
		"wrong last timestamp": {layout.TimeIndex, flip(6*12 + 2), true},
		"offset past the log":  {layout.OffsetIndex, flip(5 * 8), true},
		"time past the log":    {layout.TimeIndex, flip(6*12 + 9), true},
		"empty offset index":   {layout.OffsetIndex, emptied, false},
		"wrong inner position": {layout.OffsetIndex, flip(2*8 + 7), false},
		"wrong inner offset":   {layout.TimeIndex, flip(2*12 + 11), false},
	} {
		t.Run(name, func(t *testing.T) {
			s := unsealed(t, 20)
			corrupt(t, s, c.kind, c.fault)
			s = reopen(s)
			wantLargest(t, s, 1019)
			if c.atEnds {
				wantTrust(t, s, compared, 1)
			} else {
				wantTrust(t, s, endsChecked, 0)
			}
			wantFound(t, s, 1010, 120)
			wantTrust(t, s, compared, 1)
			wantSameFiles(t, s, written(t, 20))
		})
	}
}

func TestConcurrentReadersShareOneRebuild(t *testing.T) {
	s := unsealed(t, 20)
	corrupt(t, s, layout.OffsetIndex, flip(2*8+7))
	var readers sync.WaitGroup
	for i := range int64(20) {
		readers.Add(1)
		go func() {
			defer readers.Done()
			wantFound(t, s, 1000+i, 100+2*i)
		}()
	}
	readers.Wait()
	wantTrust(t, s, compared, 1)
}
