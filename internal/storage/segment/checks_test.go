package segment

import (
	"errors"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
)

func TestRecheckRestoresIndexesThatChangedAfterTheirCheck(t *testing.T) {
	intact := storedSegment(t, 200)
	for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex} {
		for _, change := range []fault{flip(7), flip(23), emptied, removed} {
			d := intact.clone()
			s := d.open()
			must.Succeed(t, errors.Join(s.ensureCompared(), s.CloseFiles()))
			corrupt(t, s, kind, change)
			must.Succeed(t, recheck(s))
			d.wantFiles(t, intact.files(t))
		}
	}
}

func TestSealNeedsVerifiedChecksums(t *testing.T) {
	s := unsealed(t, 5)
	collect(t, s)
	if _, ok, err := s.Seal(); ok || err != nil {
		t.Errorf("sealed %v, %v after a check of the headers alone", ok, err)
	}
}

func TestRestoredBatchIsServedAgain(t *testing.T) {
	s := unsealed(t, 5)
	corrupt(t, s, layout.Log, flip(2*200+150))
	s = sealed(t, s)
	corrupt(t, s, layout.Log, flip(2*200+150))
	wantFound(t, s, 1002, 104)
}

func TestCorruptionFoundInAnyOrderIsSortedAndMerged(t *testing.T) {
	s := written(t, 0)
	at := func(from, to int64) Corruption { return Corruption{Pos: from, End: to, From: from, To: to} }
	for _, d := range []Corruption{at(50, 60), at(10, 20), at(15, 30), at(5, 12), at(50, 60)} {
		s.recordCorruption(d)
	}
	if got := s.Corruption(); !slices.Equal(got, []Corruption{at(5, 30), at(50, 60)}) || s.env.Corruptions() != 4 {
		t.Errorf("%+v after %d discoveries", got, s.env.Corruptions())
	}
}

func TestBatchThatReachesTheNextSegmentIsNotServed(t *testing.T) {
	if r, err := unsealed(t, 5).Recover(true, 108, noAction); r.NextOffset != 108 {
		t.Errorf("recovered %+v, %v", r, err)
	}
	s := unsealed(t, 5)
	s.SetLimit(108)
	wantFound(t, s, 1004, -1)
}

func TestRebuildWithALoweredIndexSize(t *testing.T) {
	s := unsealed(t, 20)
	s.cfg.MaxIndexBytes = 24
	(Recovering{s}).RequireRebuild()
	for i := range int64(20) {
		wantFound(t, s, 1000+i, 100+2*i)
	}
	wantLargest(t, reopen(s), 1019)
}

func TestCleanRestartsNeedNoRebuild(t *testing.T) {
	s := written(t, 0)
	for i := range int64(24) {
		if i%6 == 0 {
			s = restart(t, s)
			must.Succeed(t, keepWriter(s.Activate(100+2*i)))
		}
		add(t, s, nth(t, i))
		if i%6 == 4 {
			wantFound(t, s, 1000+i, 100+2*i)
			wantTrust(t, s, compared, 0)
		}
	}
}
