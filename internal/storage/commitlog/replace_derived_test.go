package commitlog

import (
	"errors"
	"testing"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/restore"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// The marker at offset 5 is lost. Only the new segment has the abort that takes its place.
func TestAcceptedLossOfTheOnlyReplicaNeverShowsAbortedRecords(t *testing.T) {
	for _, letters := range []string{"a....A.........", "a....A..a.A...."} {
		t.Run(letters, func(t *testing.T) {
			r := newReplicaOf(t, logOf(letters), 15)
			must.Succeed(t, r.close())
			r = r.withCorruptBatch(5)
			r.log.Attach(Role{Leads: true})
			r.once(faultfs.Rename, layout.FileName(4, layout.Log), func() { r.wantNoAbortedRecords("a") })
			consent := restore.LossConsent{Approve: func(*restore.LossReport) error { return nil }}
			_, err := r.log.Restorer().AcceptLoss(t.Context(), nil, consent, func() error { return nil })
			must.Succeed(t, err)
			r.wantNoAbortedRecords(letters)
		})
	}
}

func TestRollOfAnEmptySegmentDuringTheCommitOfARepair(t *testing.T) {
	r := withCorruptBatch(t, 3)
	must.Succeed(t, r.log.Roll())
	r.log.o.Background = func(func()) {}
	r.once(faultfs.Rename, layout.Log+segment.CleanedSuffix, func() { must.Succeed(t, r.log.Roll()) })
	must.Succeed(t, r.tryRepair())
	if stable := r.log.LastStableOffset(15); stable != 15 {
		t.Errorf("the last stable offset is %d, want 15", stable)
	}
}

func TestBackfillOfAGapThatRetentionHasPassed(t *testing.T) {
	r := withoutSegments(t, 0, 4)
	must.Succeed(t, r.mem.Remove(testDir+"/"+layout.ManifestFile))
	r.opened().log.UpdateHighWatermark(15)
	r.log.o.Background = func(func()) {}
	r.once(faultfs.Rename, layout.Log+segment.CleanedSuffix, func() {
		must.Succeed(t, r.log.SetStartOffset(12))
		_, _, err := r.log.deleteSomeExpired(BelowStart, r.log.o.Clock(), 0)
		must.Succeed(t, err)
	})
	if err := r.backfill(15); !errors.Is(err, ErrChanged) || r.log.FirstBaseOffset() != 12 {
		t.Errorf("got %v and a first segment at %d, want ErrChanged and 12", err, r.log.FirstBaseOffset())
	}
	must.Succeed(t, r.log.Err())
}
