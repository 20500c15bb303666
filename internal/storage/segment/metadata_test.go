package segment

import (
	"io/fs"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// largeIndexBatches gives both indexes of a uniform segment more than 64 KiB.
const largeIndexBatches = 9000

// sealedWithMetadata returns an unused segment with large indexes, as a restart finds it after its roll.
func sealedWithMetadata(t *testing.T) *Segment {
	s := sealed(t, uniform(t, largeIndexBatches, 100))
	s.SetLimit(largeIndexBatches)
	must.Succeed(t, s.ensureEnds())
	m, ok, err := s.Metadata()
	must.Succeed(t, err)
	s.env.Metadata = func(int64) (Metadata, bool) { return m, ok }
	s = reopen(s)
	s.SetLimit(largeIndexBatches)
	return s
}

func TestReadsBeforeTheFirstSearch(t *testing.T) {
	for _, s := range []*Segment{sealedWithMetadata(t), restart(t, uniform(t, largeIndexBatches, 100))} {
		reads := map[string]int{}
		s.env.Files = filecache.New(faultfs.Wrap(s.env.Files.FS(), faultfs.Func(func(op faultfs.Op, name string) error {
			if op == faultfs.ReadAt {
				reads[filepath.Ext(name)]++
			}
			return nil
		})), 8)
		must.Succeed(t, s.ensureEnds())
		if s.Sealed() {
			seal, _ := s.storedSeal()
			must.Value(s.fingerprint(seal.LastPos)) // as loading the summary does
		}
		want := map[string]int{layout.OffsetIndex: 1, layout.TimeIndex: 1}
		if s.env.Seal == nil {
			want[layout.Log] = 2 // both at the end of the file
		}
		if !maps.Equal(reads, want) {
			t.Errorf("got the reads %v, want %v", reads, want)
		}
	}
}

func TestChangedLargeIndexOfASealedSegment(t *testing.T) {
	const last = largeIndexBatches - 1
	for name, c := range map[string]struct {
		kind       string
		fault      fault
		atFirstUse bool
	}{
		"shorter offset index": {layout.OffsetIndex, shorten(index.OffsetEntrySize), true},
		"shorter time index":   {layout.TimeIndex, shorten(index.TimeEntrySize), true},
		"closing entry":        {layout.TimeIndex, flip(last*index.TimeEntrySize - 3), true},
		"unused entry":         {layout.TimeIndex, flip(5*index.TimeEntrySize + 7), false},
	} {
		s := sealedWithMetadata(t)
		corrupt(t, s, c.kind, c.fault)
		wantFound(t, s, 1000+10*last, last)
		if s.Sealed() == c.atFirstUse {
			t.Errorf("%s: sealed is %t after the first use", name, s.Sealed())
		}
		must.Succeed(t, scrub(s))
		if s.Sealed() || !s.sealable() {
			t.Errorf("%s: the scrub has not checked the segment again", name)
		}
	}
}

func TestMaxTimestampAfterBitRotInTheLastHeader(t *testing.T) {
	const maxTimestampLowByte = 42
	s := sealedWithMetadata(t)
	seal, _ := s.storedSeal()
	modified := must.Value(s.LastModified())
	corrupt(t, s, layout.Log, flip(int(seal.LastPos)+maxTimestampLowByte))
	must.Succeed(t, s.SetLastModified(modified))
	if got, _, err := s.MaxTimestamp(seal.SizeBytes); got.Offset != largeIndexBatches-2 || err != nil {
		t.Errorf("got %+v, %v, want the last good batch", got, err)
	}
}

// Only the owner of a file may restore the time that recovery's rewrite has changed.
func TestStatFollowsARewriteByAnotherUser(t *testing.T) {
	d := storedSegment(t, 200)
	d.inject = failing(faultfs.Chtimes, layout.Log, fs.ErrPermission)
	s := Recovering{d.open()}
	s.SetLimit(140)
	old := time.UnixMilli(1000)
	must.Succeed(t, d.Chtimes(s.LogName(), old))
	s.SetStat(must.Value(d.Stat(s.LogName())))
	must.Value(s.RecoverUnsynced(100, 140, noAction))
	_, got, err := s.Stat()
	must.Succeed(t, err)
	if want := must.Value(d.Stat(s.LogName())).ModTime(); !got.Equal(want) || want.Equal(old) {
		t.Errorf("the segment has the time %v, and its file %v", got, want)
	}
}
