package commitlog

import (
	"slices"
	"syscall"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// unflushedReplica returns a replica with 30 records in several segments.
func unflushedReplica(t *testing.T) *testLog {
	w := newTestLog(t, smallConfig())
	w.replicated = true
	must.Succeed(t, w.open())
	for range 30 {
		must.Value(w.append(record.None, -1, []row{{ts: 1}}))
	}
	return w
}

// wantStartAfterPowerLoss checkpoints the flushed log start offset, and opens the log after a power loss.
func (w *testLog) wantStartAfterPowerLoss(t *testing.T, want int64) *Log {
	t.Helper()
	var listed bool
	if w.start, listed = w.log.FlushedStart(); !listed {
		w.start = 0
	}
	l := must.Value(w.afterCrash(0))
	if got := l.StartOffset(); got != want {
		t.Errorf("the log starts at %d, want %d", got, want)
	}
	return l
}

func TestFlushStartSyncsTheBatchesBelowTheStart(t *testing.T) {
	w := unflushedReplica(t)
	must.Succeed(t, w.log.SetStartOffset(29))
	must.Succeed(t, w.log.FlushStart())
	w.wantStartAfterPowerLoss(t, 29)
}

// A single node depends on FlushStart alone, whereas a replica also syncs the directory when it writes its manifest.
func TestFlushStartSyncsTheDeletionOfSegments(t *testing.T) {
	for _, replicated := range []bool{false, true} {
		w := stoppedReplica(t)
		w.replicated = replicated
		start := w.opened().log.ActiveBaseOffset()
		must.Succeed(t, w.log.SetStartOffset(start))
		must.Value(w.log.DeleteOldSegments(w.clock()))
		must.Succeed(t, w.log.FlushStart())
		w.wantStartAfterPowerLoss(t, start)
	}
}

// A replica compares its checkpointed start offset with the leader epochs.
func TestFlushStartWritesEpochsThatDidNotFitOnTheDisk(t *testing.T) {
	w, full := fourEpochs(t), false
	w.restart(func() {
		w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, _ string) error {
			if full && op == faultfs.WriteAt {
				return syscall.ENOSPC
			}
			return nil
		}))
	})
	w.offload(3)
	full = true
	must.Succeed(t, w.log.SetStartOffset(7))
	full = false
	must.Succeed(t, w.log.FlushStart())
	if l := must.Value(w.afterCrash(0)); l.Epochs()[0].StartOffset != 7 || !slices.Equal(l.Epochs(), w.log.Epochs()) {
		t.Errorf("the log has the epochs %v, want %v from offset 7", l.Epochs(), w.log.Epochs())
	}
}

func TestCompletedFutureKeepsItsStartAfterPowerLoss(t *testing.T) {
	original, future := unflushedReplica(t), newTestLog(t, smallConfig())
	must.Succeed(t, original.log.SetStartOffset(3))
	must.Succeed(t, future.open())
	must.Succeed(t, future.log.CompleteFuture(original.log))
	if end := future.wantStartAfterPowerLoss(t, 3).EndOffset(); end != 30 {
		t.Errorf("the log ends at %d, want 30", end)
	}
}
