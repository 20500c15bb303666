package commitlog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// holeCases are the losses of a stoppedReplica, by the first missing offset.
var holeCases = map[int64]func(*replicaLog){
	0: func(r *replicaLog) { r.remove(layout.Log, 0) },
	4: func(r *replicaLog) { r.remove(layout.Log, 4, 8) },
	5: func(r *replicaLog) { // as tidemark log repair leaves it
		rest := slices.Concat(leaderBatch(r.t, 4), leaderBatch(r.t, 6), leaderBatch(r.t, 7))
		must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, segmentPath(4, layout.Log), rest))
		must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, testDir+"/"+layout.HoleMarkerName(5), nil))
	},
	7:  func(r *replicaLog) { r.shorten(segmentPath(4, layout.Log), len(leaderBatch(r.t, 7))) },
	11: func(r *replicaLog) { r.shorten(segmentPath(8, layout.Log), 7) },
}

// withHole returns an open replica that has derived its producer state without the lost records, and has restarted.
func withHole(t *testing.T, first int64) *replicaLog {
	r := stoppedReplica(t)
	holeCases[first](r)
	for name := range files(t, r.mem, testDir) {
		if strings.HasSuffix(name, layout.Snapshot) || strings.HasSuffix(name, layout.TxnIndex) {
			must.Succeed(t, r.mem.Remove(testDir+"/"+name))
		}
	}
	_, _, err := r.opened().scrub(1 << 30)
	must.Succeed(t, errors.Join(err, r.close()))
	return r.opened()
}

func (r *replicaLog) wantNoHoles() {
	r.t.Helper()
	whole := newReplica(r.t, 15).state()
	r.wantState(whole)
	must.Succeed(r.t, r.close())
	r.opened().wantState(whole)
}

func (r *replicaLog) repairFrom(sources ...selfheal.Source) error {
	_, err := r.log.Restorer().Repair(r.t.Context(), sources, func() error { return nil })
	return err
}

func TestReadsStopAtAHoleUntilItIsRepaired(t *testing.T) {
	for first := range holeCases {
		r, next := withHole(t, first), int64(0)
		var stop error
		for b, err := range r.log.Batches(t.Context(), Span{To: 15, ReadAhead: 1 << 20}) {
			stop = err
			if err == nil {
				next = b.NextOffset()
			}
		}
		if next != first || !errors.Is(stop, ErrCorruptMessage) {
			t.Errorf("hole at %d: the read ended at %d with %v", first, next, stop)
		}
		must.Succeed(t, r.repairFrom(r.sourceWithout()...))
		r.wantNoHoles()
	}
}

// backfill fetches the first missing range as a follower does.
func (r *replicaLog) backfill(leaderHighWatermark int64) error {
	b, err := r.log.BeginBackfill(0)
	if b == nil {
		return err
	}
	defer b.Discard()
	for complete := false; !complete && err == nil; {
		complete, err = b.Add(r.leader(r.t, b.Offset()), 99, leaderHighWatermark)
	}
	if diverged, ok := errors.AsType[*selfheal.DivergedError](err); ok {
		_, err = r.log.TruncateDiverged(diverged.Offset)
	} else if err == nil {
		err = b.Commit(r.t.Context(), func() error { return nil })
	}
	return err
}

func (r *replicaLog) backfillAll(leaderHighWatermark int64) {
	for r.log.HasHoles() {
		must.Succeed(r.t, r.backfill(leaderHighWatermark))
	}
}

func TestBackfillCorrectsLaterSegments(t *testing.T) {
	for first := range holeCases {
		r := withHole(t, first)
		r.backfillAll(15)
		r.wantNoHoles()
	}
}

func TestBackfillKeepsCommittedRecordsAfterTheHole(t *testing.T) {
	r := withHole(t, 5)
	r.backfillAll(7)
	r.wantState(newReplica(t, 7).state())
}

func TestHoleBecomesAGapOnlyIfAllSourcesHaveIt(t *testing.T) {
	r := withHole(t, 7)
	lacking := r.sourceWithout(7)[0]
	down := selfheal.Source{Fetch: func(context.Context, int64) ([]byte, error) { return nil, context.DeadlineExceeded }}
	if err := r.repairFrom(lacking, down); err == nil || !r.log.HasHoles() {
		t.Errorf("the hole was given up while a replica was down: %v", err)
	}
	must.Succeed(t, errors.Join(r.repairFrom(lacking, lacking), r.close()))
	if r.opened().log.HasHoles() {
		t.Error("the gap counts as a hole again")
	}
}

func TestCrashTruncatesAtAGapBelowTheHighWatermark(t *testing.T) {
	for _, highWatermark := range []int64{8, 9} {
		r := stoppedReplica(t)
		holeCases[7](r)
		must.Succeed(t, errors.Join(r.mem.Remove(testDir+"/"+layout.ManifestFile),
			r.mem.Remove(testDir+"/"+verification.File)))
		l := must.Value(Open(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg, Kind: recovery.Replica,
			LastRun: recovery.LastRun{HighWatermark: highWatermark}}))
		if l.EndOffset() != 7 || l.HasHoles() {
			t.Errorf("high watermark %d: the log ends at %d and lacks %v", highWatermark, l.EndOffset(), l.CorruptRanges())
		}
	}
}

func TestLeftoverFileDoesNotHideALostFirstSegment(t *testing.T) {
	r := newReplica(t, 15)
	must.Succeed(t, r.log.SetStartOffset(4))
	must.Value(r.log.DeleteOldSegments(r.log.o.Clock()))
	must.Succeed(t, r.close())
	must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(0, layout.Log+".deleted"), nil))
	r.clean = false
	r.remove(layout.Log, 4)
	if l := r.opened().log; l.StartOffset() != 4 || !l.HasHoles() {
		t.Errorf("the log starts at %d and lacks %v", l.StartOffset(), l.CorruptRanges())
	}
}

func TestRemoteStorageReplacesAnUploadedHole(t *testing.T) {
	w := fourEpochs(t)
	w.upload(3)
	w.restart(func() {
		w.replicated = true
		must.Succeed(t, w.mem.Remove(segmentPath(3, layout.Log)))
	})
	cfg := w.log.Config()
	cfg.LocalRetentionMs, cfg.LocalRetentionBytes = -1, -1
	w.log.UpdateConfig(cfg)
	w.log.UpdateHighWatermark(13)
	must.Value(w.log.DeleteOldSegments(w.log.o.Clock()))
	w.wantOffsets(0, 6, 13)
}

func TestCorruptHeaderDoesNotHideTheLossOfTheNextSegment(t *testing.T) {
	for field, at := range map[string]int{"base offset": 6, "last offset delta": 26} {
		r := stoppedReplica(t)
		r.remove(layout.Log, 8)
		data := must.Value(vfs.ReadFile(r.mem, segmentPath(4, layout.Log)))
		data[len(data)-len(leaderBatch(t, 7))+at] ^= 2
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(4, layout.Log), data))
		want := []Hole{{OffsetSpan: selfheal.OffsetSpan{First: 8, Last: 11}}}
		if got := r.opened().log.Holes(); !slices.Equal(got, want) {
			t.Errorf("corrupt %s: the holes are %v, want %v", field, got, want)
		}
	}
}

func TestCrashKeepsTheRecordsAfterAShortenedSyncedSegment(t *testing.T) {
	r := stoppedReplica(t)
	path := segmentPath(4, layout.Log)
	content := must.Value(vfs.ReadFile(r.mem, path))
	must.Succeed(t, vfs.WriteFileAtomic(r.mem, path, content[:len(content)/2-1]))
	l := must.Value(Open(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg, Kind: recovery.Replica,
		LastRun: recovery.LastRun{HighWatermark: 15}}))
	if l.EndOffset() != 15 || len(l.CorruptRanges()) == 0 {
		t.Errorf("the log ends at %d and lacks %v", l.EndOffset(), l.CorruptRanges())
	}
}

func TestLossOfASegmentIsFoundAfterACrashDuringItsRepair(t *testing.T) {
	r := stoppedReplica(t).opened()
	same := replacement(t, r.log, 4, leaderBatch(t, 4), leaderBatch(t, 5), leaderBatch(t, 6), leaderBatch(t, 7))
	must.Succeed(t, r.log.unlist(logview.Edit{Old: r.log.view.Load().segments[1:2], New: []*segment.Segment{same}}))
	r.kill()
	r.remove(layout.Log, 4)
	l := must.Value(Open(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg, Kind: recovery.Replica,
		LastRun: recovery.LastRun{RecoveryPoint: 15}}))
	if holes := l.Holes(); len(holes) != 1 || holes[0].First != 4 || holes[0].Last != 7 {
		t.Errorf("the holes are %v, want the offsets 4 to 7", holes)
	}
}
