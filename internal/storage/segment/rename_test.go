package segment

import (
	"errors"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// A leftover .log file would make the later records of the previous segment look corrupt.
func TestFailedCreationLeavesNoFiles(t *testing.T) {
	cfg := diskConfig
	cfg.PreallocateBytes = 1000
	for _, create := range []func(*Env, int64, Config) (*Segment, error){createPlain, createCleaned} {
		complete := newDisk(t)
		_, err := create(complete.env(), 100, cfg)
		must.Succeed(t, err)
		eachFailure(t, func(inject faultfs.Func) {
			d := newDisk(t)
			d.inject = inject
			if _, err := create(d.env(), 100, cfg); err != nil {
				d.wantFiles(t, nil)
			} else {
				d.wantFiles(t, complete.files(t))
			}
		})
	}
}

func TestReplacementInheritsNothingFromAnEarlierAttempt(t *testing.T) {
	used, empty := storedSegment(t, 200), newDisk(t)
	must.Succeed(t, used.open().Rename(CleanedSuffix))
	for _, d := range []*disk{used, empty} {
		_, err := createCleaned(d.env(), 100, diskConfig)
		must.Succeed(t, err)
	}
	used.wantFiles(t, empty.files(t))
}

func TestFailedRenameRestoresAllNames(t *testing.T) {
	for _, kind := range fileKinds {
		d := storedSegment(t, 200)
		s, before := d.open(), d.files(t)
		d.inject = failing(faultfs.Rename, kind, faultfs.ErrInjected)
		if err := s.Rename(SwapSuffix); !errors.Is(err, faultfs.ErrInjected) {
			t.Errorf("%s: %v", kind, err)
		}
		d.wantFiles(t, before)
		wantFound(t, s, 1011, 134)
	}
}

// Retention can delete a replacement before compaction has given it its final name.
func TestLateRenameDoesNotRestoreADeletedSegment(t *testing.T) {
	d := storedSegment(t, 200)
	s := d.open()
	must.Succeed(t, errors.Join(s.Rename(SwapSuffix), s.Delete()))
	deleted := d.files(t)
	if deleted[layout.FileName(100, layout.Log+DeletedSuffix)] == "" || !s.Deleted() {
		t.Fatal("the segment is not deleted")
	}
	must.Succeed(t, s.Rename(""))
	d.wantFiles(t, deleted)
}

// The name of the summary may belong to a successor by the time a late reader builds one.
func TestRemovedSegmentLeavesNoSummary(t *testing.T) {
	for name, remove := range map[string]func(*Segment) error{
		"delete":    (*Segment).Delete,
		"discard":   func(s *Segment) error { s.Discard(); return nil },
		"set aside": func(s *Segment) error { return (Recovering{s}).SetAside("aside") },
	} {
		d := storedSegment(t, 4000)
		s := d.open()
		wantFound(t, s, 1000, 100)
		s.Acquire()
		must.Succeed(t, remove(s))
		_, err := s.summaryForLookup(sizeOf(t, s))
		must.Succeed(t, err)
		if _, err := d.Stat("/d/" + layout.SummaryName(100)); err == nil {
			t.Errorf("%s: the summary exists", name)
		}
	}
}

func TestSegmentFollowsItsDir(t *testing.T) {
	d := storedSegment(t, 4000)
	s := d.open()
	wantLargest(t, s, 1013)
	must.Succeed(t, errors.Join(s.CloseFiles(), d.Rename("/d", "/moved")))
	s.env.SetDir("/moved")
	s.DirMoved()
	if s.summary.peek(s) == nil {
		t.Error("the summary is lost")
	}
	wantFound(t, s, 1011, 134)
	collect(t, s)
	wantTrust(t, s, compared, 0)
}

func createCleaned(env *Env, base int64, cfg Config) (*Segment, error) {
	return segmentOf(CreateReplacement(env, base, cfg, CleanedSuffix))
}

func createPlain(env *Env, base int64, cfg Config) (*Segment, error) {
	return segmentOf(Create(env, base, cfg))
}
