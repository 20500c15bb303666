package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestStartOfATieredLogAtOpen(t *testing.T) {
	for name, line := range map[string]int64{"its line": 2, "a stale or missing line": 0, "a local start": 7} {
		for _, replicated := range []bool{false, true} {
			for _, clean := range []bool{false, true} {
				w, start := fourEpochs(t), max(line, 2)
				w.offload(2)
				must.Succeed(t, w.log.SetStartOffset(start))
				w.restart(func() { w.start, w.replicated, w.clean, w.point = line, replicated, clean, 0 })
				unconfirmed, _ := w.log.UnconfirmedStart()
				if w.log.StartOffset() != line || replicated && max(line, unconfirmed) != start || w.log.HasHoles() {
					t.Errorf("%s, replicated %t, clean %t: start %d, unconfirmed %d, holes %t", name, replicated, clean,
						w.log.StartOffset(), unconfirmed, w.log.HasHoles())
				}
				must.Succeed(t, w.checkLog(w.log, start))
			}
		}
	}
}

func TestLosingBothCheckpointsKeepsTheRemoteRecords(t *testing.T) {
	for _, c := range []struct{ replicated, again bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		w := fourEpochs(t)
		w.offload(2)
		w.restart(func() {
			w.replicated = c.replicated
			must.Succeed(t, w.mem.Remove(testDir+"/"+checkpoint.LeaderEpochFile))
		})
		if c.again {
			w.restart(func() {})
		}
		w.wantOffsets(0, 6, 13)
		if offset, uncontested := w.log.UnconfirmedStart(); uncontested {
			t.Errorf("%+v: a leader would start at offset %d", c, offset)
		}
	}
}

func TestEpochsWithoutEntriesKeepTheRemoteRecords(t *testing.T) {
	w := fourEpochs(t)
	w.offload(2)
	w.restart(func() {
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, testDir+"/"+checkpoint.LeaderEpochFile, []byte("0\n0\n")))
	})
	w.wantOffsets(0, 6, 13)
}

func TestLostEpochsDoNotRaiseTheStart(t *testing.T) {
	w := fourEpochs(t)
	w.offload(2)
	want := w.log.Epochs()
	w.restart(func() {
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, testDir+"/"+checkpoint.LeaderEpochFile, []byte("junk")))
	})
	w.restart(func() {})
	w.wantOffsets(0, 6, 13)
	must.Succeed(t, w.log.ExtendEpochs(w.uploads.copies[1].epochs))
	l, err := w.afterCrash(0)
	must.Succeed(t, err)
	if !slices.Equal(l.Epochs(), want) {
		t.Errorf("epochs %v, want %v", l.Epochs(), want)
	}
}

func TestTieredLogWithoutSegmentsKeepsItsOffsets(t *testing.T) {
	for _, clean := range []bool{false, true} {
		w := fourEpochs(t)
		w.offload(4)
		w.offload(1)
		w.restart(func() {
			w.clean, w.point = clean, 0
			w.removeFiles(layout.Log)
		})
		w.wantOffsets(0, 13, 13)
		must.Succeed(t, w.checkLog(w.log, 0))
	}
}

// follow returns a replica of the leader that has its first n batches.
func follow(leader *uploadLog, n int) *uploadLog {
	w := &uploadLog{testLog: newTestLog(leader.t, tieredConfig()), t: leader.t, uploads: leader.uploads,
		history: leader.history}
	w.tier, w.replicated = leader.uploads, true
	must.Succeed(w.t, w.open())
	for offset := range n {
		must.Succeed(w.t, errors.Join(w.log.Replicate(w.history[offset], leader.epoch, 0), w.log.Roll()))
	}
	return w
}

// withTransaction returns a leader whose first five segments are remote. A transaction begins at offset 13 in the last
// of them, and is aborted at offset 14 in the first local one.
func withTransaction(t *testing.T) *uploadLog {
	w := fourEpochs(t)
	w.write(9, true)
	must.Succeed(t, w.log.Roll())
	w.abort(9)
	w.upload(5)
	w.configure(func(c *Config) { c.LocalRetentionBytes = 1 })
	w.retain()
	w.wantOffsets(0, 14, 15)
	return w
}

func (w *uploadLog) startFromTier() error {
	last := w.uploads.copies[len(w.uploads.copies)-1]
	return w.log.StartFromTier(0, last.next, last.epochs, last.snapshot)
}

func wantAbortedFrom(t *testing.T, l *Log, first int64) {
	t.Helper()
	s, err := l.Read(14, ReadOptions{MinOneBatch: true, UpTo: 15, Isolation: ReadCommitted})
	must.Succeed(t, err)
	s.Release()
	if len(s.AbortedTxns) != 1 || s.AbortedTxns[0].FirstOffset != first {
		t.Errorf("aborted transactions %+v", s.AbortedTxns)
	}
}

func TestFollowerStartsFromTheTier(t *testing.T) {
	leader := withTransaction(t)
	w := follow(leader, 2)
	last := w.uploads.copies[4]
	for name, err := range map[string]error{
		"bad snapshot": w.log.StartFromTier(0, 14, last.epochs, []byte("junk")),
		"no epochs":    w.log.StartFromTier(0, 14, nil, last.snapshot),
		"late start":   w.log.StartFromTier(15, 14, last.epochs, last.snapshot),
	} {
		if err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
	w.wantOffsets(0, 0, 2)

	must.Succeed(t, w.startFromTier())
	w.wantOffsets(0, 14, 14)
	must.Succeed(t, w.checkLog(w.log, 0))
	w.restart(func() {})
	must.Succeed(t, w.log.Replicate(w.history[14], leader.epoch, 0))
	must.Succeed(t, w.checkLog(w.log, 0))
	wantAbortedFrom(t, w.log, 13)
	repeated := slices.Clone(w.history[2])
	repeated.SetBaseOffset(0)
	info, err := w.log.AppendAsLeader(repeated, AppendOptions{LeaderEpoch: 9})
	if err != nil || info.BaseOffset != 2 || w.log.EndOffset() != 15 {
		t.Errorf("the repetition of a remote batch: %+v, %v", info, err)
	}
}

// checkInterrupted accepts a beginning of the history, or the log after StartFromTier.
func (w *uploadLog) checkInterrupted(keep float64) error {
	l, err := w.afterCrash(keep)
	if err != nil {
		return err
	}
	if local, end := l.LocalStartOffset(), l.EndOffset(); local != 0 && (local != 14 || end != 14) {
		return fmt.Errorf("the local log has the offsets %d to %d", local, end)
	}
	return errors.Join(w.checkLog(l, 0), l.Abandon())
}

func TestCrashesWhileStartingFromTheTier(t *testing.T) {
	w, crashes := follow(withTransaction(t), 3), -1
	w.restart(func() {
		w.atEachSync(func(op faultfs.Op, name string) {
			if crashes < 0 {
				return
			}
			crashes++
			for _, keep := range []float64{0, 0.5, 1} {
				if err := w.checkInterrupted(keep); err != nil {
					t.Errorf("keep %g: crash before %s %s: %v", keep, op, name, err)
				}
			}
		})
	})
	crashes = 0
	must.Succeed(t, w.startFromTier())
	l, err := w.afterCrash(0)
	must.Succeed(t, err)
	if l.EndOffset() != 14 || crashes < 10 {
		t.Errorf("after %d crashes, a power loss leaves the end %d", crashes, l.EndOffset())
	}
}

func TestFailuresWhileStartingFromTheTier(t *testing.T) {
	leader := withTransaction(t)
	for n, failed := int64(1), true; failed; n++ {
		w, calls := follow(leader, 2), new(atomic.Int64)
		calls.Store(n)
		w.restart(func() {
			w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(faultfs.Op, string) error {
				if calls.Add(1) == n {
					return syscall.EIO
				}
				return nil
			}))
		})
		calls.Store(0)
		err := w.startFromTier()
		failed = calls.Load() >= n
		if err != nil && !errors.Is(err, ErrFailed) {
			t.Fatalf("call %d: %v", n, err)
		}
		if err := w.checkInterrupted(1); err != nil {
			t.Fatalf("call %d: %v", n, err)
		}
	}
}

func TestTruncationOfATieredLog(t *testing.T) {
	w := fourEpochs(t)
	w.offload(2)
	must.Succeed(t, w.log.TruncateReplica(6, false))
	w.wantOffsets(0, 6, 6)
	must.Succeed(t, w.checkLog(w.log, 0))

	must.Succeed(t, w.log.SetStartOffset(1))
	must.Succeed(t, w.log.TruncateReplica(4, true))
	w.wantOffsets(1, 1, 1)
	if to, _ := w.log.TruncatedTo(); to != 1 || len(w.log.Epochs()) > 0 {
		t.Errorf("truncated to %d, with the epochs %v", to, w.log.Epochs())
	}
}

func TestHoleInATieredLog(t *testing.T) {
	w := fourEpochs(t)
	w.offload(1)
	w.restart(func() {
		w.replicated = true
		must.Succeed(t, w.mem.Remove(testDir+"/"+layout.FileName(6, layout.Log)))
	})
	must.Succeed(t, w.log.truncateAtHole())
	w.wantOffsets(0, 3, 6)
	must.Succeed(t, w.checkLog(w.log, 0))
}

func TestCopyOfATieredLog(t *testing.T) {
	w := withTransaction(t)
	copied := openToCopy(t, w.mem, "copy") // its configs are older than the tiering
	must.Succeed(t, copied.CompleteFuture(w.log))
	must.Succeed(t, w.checkLog(copied, 0))
	wantAbortedFrom(t, copied, 13)
	if state, err := copied.CompareFuture(w.log); state != FutureCurrent || err != nil {
		t.Errorf("the state of a complete copy: %v, %v", state, err)
	}
}
