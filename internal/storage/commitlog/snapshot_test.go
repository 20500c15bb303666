package commitlog

import (
	"errors"
	"slices"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
)

func TestSnapshotReferencesOnlyItsRange(t *testing.T) {
	l := newReplica(t, 15).log
	wantShared := func(want ...int64) {
		t.Helper()
		var got []int64
		for _, s := range l.Listing().Segments {
			if s.Shared() {
				got = append(got, s.BaseOffset())
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the referenced segments are %v, want %v", got, want)
		}
	}
	for r, want := range map[logview.Range][]int64{
		logview.None: nil, logview.All: {0, 4, 8, 12}, logview.At(7): {4}, {From: 3, To: 8}: {0, 4},
	} {
		s := must.Value(l.Snapshot(r))
		wantShared(want...)
		s.ReleaseBefore(1)
		wantShared(slices.DeleteFunc(want, func(base int64) bool { return base == 0 })...)
		s.Release()
		s.Release()
		wantShared()
	}
	must.Succeed(t, l.Close())
	if _, err := l.Snapshot(logview.None); !errors.Is(err, ErrClosed) {
		t.Errorf("a closed log returns %v", err)
	}
}

func TestCommitFailsOnlyIfWhatTheJobHasReadHasChanged(t *testing.T) {
	for name, c := range map[string]struct {
		end          int64
		dependsOnAll bool
		want         error
	}{
		"appends and a roll":            {18, true, nil},
		"truncation of other segments":  {10, false, nil},
		"truncation of a dependency":    {10, true, ErrChanged},
		"truncation of the old segment": {2, false, ErrChanged},
	} {
		r := newReplica(t, 15)
		s := must.Value(r.log.Snapshot(logview.At(0)))
		e := logview.Edit{Old: s.Segments[:1], New: []*segment.Segment{replacement(t, r.log, 0, leaderBatch(t, 1))}}
		if c.dependsOnAll {
			e.DependsOn = s
		}
		must.Succeed(t, errors.Join(r.log.TruncateTo(c.end), r.fetchTo(18)))
		if err := r.log.Commit(e); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		s.Release()
	}
}

func TestRecoveredRecordsSurviveAPowerLoss(t *testing.T) {
	r := newReplica(t, 15)
	must.Succeed(t, r.log.Abandon())
	r.clean = false
	if end := r.opened().afterPowerLoss(1, 0).opened().log.EndOffset(); end != 15 {
		t.Errorf("the log ends at %d, want 15", end)
	}
}
