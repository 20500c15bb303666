package commitlog

import (
	"errors"
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func (r *replicaLog) shorten(name string, by int) {
	data, err := vfs.ReadFile(r.mem, name)
	must.Succeed(r.t, err)
	must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, name, data[:len(data)-by]))
}

func (r *replicaLog) remove(kind string, bases ...int64) {
	for _, base := range bases {
		must.Succeed(r.t, r.mem.Remove(segmentPath(base, kind)))
	}
}

// crashedAt makes the next startup a recovery. It removes the seals and the manifest, which list only flushed segments.
func (r *replicaLog) crashedAt(recoveryPoint int64) {
	r.clean, r.point = false, recoveryPoint
	must.Succeed(r.t, r.mem.Remove(testDir+"/"+verification.File))
	must.Succeed(r.t, r.mem.Remove(testDir+"/"+layout.ManifestFile))
}

// startupCases change the files of stoppedReplica. Afterwards it must open like a replica that has fetched up to end.
var startupCases = map[string]struct {
	end    int64
	change func(*replicaLog)
}{
	"clean stop": {15, func(*replicaLog) {}},
	"crash":      {15, func(r *replicaLog) { r.crashedAt(12) }},
	"torn tail":  {14, func(r *replicaLog) { r.shorten(segmentPath(12, layout.Log), 5) }},
	"torn segment before an empty one": {11, func(r *replicaLog) {
		r.crashedAt(9)
		r.shorten(segmentPath(8, layout.Log), 5)
		must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, segmentPath(12, layout.Log), nil))
	}},
	"unflushed batch lost": {11, func(r *replicaLog) {
		r.crashedAt(11)
		r.shorten(segmentPath(8, layout.Log), len(leaderBatch(r.t, 11)))
	}},
	"unflushed batch corrupt": {13, func(r *replicaLog) {
		r.crashedAt(13)
		corruptBatch(r.t, r.testLog, 12, 13, inRecord)
	}},
	"no snapshots or transaction index": {15, func(r *replicaLog) {
		r.remove(layout.Snapshot, 4, 8, 12, 15)
		r.remove(layout.TxnIndex, 8)
	}},
	"malformed epochs": {15, func(r *replicaLog) { r.shorten(testDir+"/"+checkpoint.LeaderEpochFile, 4) }},
	"oldest and newest epochs lost": {15, func(r *replicaLog) {
		r.crashedAt(12)
		must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, testDir+"/"+checkpoint.LeaderEpochFile, []byte("0\n2\n2 7\n3 9\n")))
	}},
	"interrupted compaction": {15, func(r *replicaLog) {
		must.Succeed(r.t, r.mem.Rename(segmentPath(4, layout.Log), segmentPath(4, layout.Log+segment.SwapSuffix)))
		for _, name := range []string{
			segmentPath(6, layout.Log), segmentPath(8, layout.Log+segment.CleanedSuffix),
			segmentPath(10, layout.Log+segment.SwapSuffix), segmentPath(20, layout.TimeIndex),
		} {
			must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, name, nil))
		}
	}},
}

func eachStartup(t *testing.T, test func(t *testing.T, stopped *replicaLog, want string)) {
	stopped := stoppedReplica(t)
	for name, c := range startupCases {
		t.Run(name, func(t *testing.T) {
			r := stopped.clone(t)
			c.change(r)
			test(t, r.clone(t), newReplica(t, c.end).state())
		})
	}
}

func TestRecoveredReplicaEqualsOneThatFetchedLess(t *testing.T) {
	caughtUp := newReplica(t, 19).state()
	eachStartup(t, func(t *testing.T, r *replicaLog, want string) {
		r.opened().wantState(want)
		must.Succeed(t, r.checkOffsetOrder())
		now := files(t, r.mem, testDir)
		for name := range files(t, r.afterPowerLoss(1, 0).mem, testDir) {
			if _, ok := now[name]; !ok && (strings.HasSuffix(name, layout.Log) || strings.HasSuffix(name, segment.SwapSuffix)) {
				t.Errorf("a power loss brings %s back", name)
			}
		}
		must.Succeed(t, r.fetchTo(19))
		r.wantState(caughtUp)
	})
}

func TestIOErrorDuringOpenOrFirstUseLosesNothing(t *testing.T) {
	eachStartup(t, func(t *testing.T, stopped *replicaLog, want string) {
		eachFault(t, func(f *fault) {
			r := stopped.clone(t)
			r.inject = f.inject
			got, err := "", r.open()
			if err == nil {
				got, err = logState(r.log)
			}
			r.inject = nil
			switch {
			case errors.Is(err, faultfs.ErrInjected) && r.log == nil:
				r.clean = false
				r.opened().wantState(want)
			case errors.Is(err, faultfs.ErrInjected):
				r.wantState(want)
			case err != nil || got != want || f.mustBeReported():
				t.Errorf("error %v, state:\n%s\nwant:\n%s", err, got, want)
			}
		})
	})
}

func TestReplicaFetchesMissingSegmentsAgain(t *testing.T) {
	stopped, whole := stoppedReplica(t), newReplica(t, 15).state()
	checkWhole := func(r *replicaLog) error {
		return CheckIntact(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg}, dataloss.Log{Clean: true})
	}
	must.Succeed(t, checkWhole(stopped))
	for first, lose := range map[int64]func(*replicaLog){
		0:  func(r *replicaLog) { r.remove(layout.Log, 0) },
		4:  func(r *replicaLog) { r.remove(layout.Log, 4, 8) },
		7:  func(r *replicaLog) { r.shorten(segmentPath(4, layout.Log), len(leaderBatch(t, 7))) },
		12: func(r *replicaLog) { r.remove(layout.Log, 12) },
	} {
		r := stopped.clone(t)
		lose(r)
		eachFault(t, func(f *fault) {
			r.inject = f.inject
			if checkWhole(r) == nil {
				t.Errorf("the log counts as complete without offset %d", first)
			}
		})
		r.inject = nil
		// Neither a scrub nor a restart may remove the evidence.
		_, _, err := r.opened().scrub(1 << 30)
		must.Succeed(t, errors.Join(err, r.close()))
		r.start = 0 // the checkpoint omits a log start offset that equals the first base offset

		leader := r.clone(t).opened()
		leader.log.AcceptHoles()
		must.Succeed(t, leader.close())
		if leader.opened().log.HasHoles() {
			t.Errorf("the accepted gap at %d is reported again", first)
		}

		must.Succeed(t, r.opened().log.truncateAtHole())
		r.wantState(newReplica(t, first).state())
		if first < 12 && files(t, r.mem, testDir)[segment.CutName(12, 0)] == "" {
			t.Errorf("the records after the gap at %d were not kept", first)
		}
		must.Succeed(t, errors.Join(r.fetchTo(15), r.close()))
		r.opened().wantState(whole)
	}
}

// Only a .cleaned file shows that the .swap files after it belong to a replacement that was never committed.
func TestPowerLossDuringCleanupCommitsNoReplacement(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r, want := d.stopped(t), d.stopped(t).opened().state()
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(4, layout.Log+segment.CleanedSuffix), leaderBatch(t, 6)))
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(7, layout.Log+segment.SwapSuffix), leaderBatch(t, 10)))
		r.opened()
		for seed := range uint64(16) {
			r.afterPowerLoss(seed, 0.5).opened().wantState(want)
		}
	})
}
