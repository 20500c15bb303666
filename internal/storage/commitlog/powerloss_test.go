package commitlog

import (
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// Recovery writes the batches again in pieces of 256 KiB.
func TestRestartAfterAFailedSyncMakesALargeSegmentDurable(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		cfg := smallConfig()
		cfg.SegmentBytes, cfg.FlushMessages = 1<<20, math.MaxInt64
		w := d.apply(newTestLog(t, cfg))
		must.Succeed(t, w.open())
		for range 7 {
			must.Value(w.append(record.None, -1, []row{{ts: w.nowMs, value: strings.Repeat("x", 100<<10)}}))
		}
		must.Succeed(t, w.mem.FailWriteBack(testDir, syscall.EIO))
		for name := range kafkaFiles(t, w.mem) { // the process sees each error
			f := must.Value(w.mem.Open(testDir + "/" + name))
			_, _ = f.Sync(), f.Close()
		}
		w.kill()
		must.Succeed(t, w.open())
		must.Succeed(t, w.close())
		after := w.crash(rand.New(rand.NewPCG(1, 1)), 0)
		must.Succeed(t, after.open())
		must.Succeed(t, after.check())
	})
}

// durableNames returns the files with a suffix that are certain to exist after a power loss.
func (r *replicaLog) durableNames(suffix string) []string {
	return namesEndingIn(files(r.t, r.afterPowerLoss(1, 0).mem, testDir), suffix)
}

func namesEndingIn(files map[string]string, suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(s string) bool { return !strings.HasSuffix(s, suffix) })
}

// Startup installs the staged snapshots and transaction indexes unless a .cleaned file exists. So they must not exist
// before that file, and must all exist before it is renamed.
func TestRepairStagesDerivedFilesInOrder(t *testing.T) {
	r := withCorruptBatch(t, 3)
	staged, committed := false, false
	r.inject = func(op faultfs.Op, name string) error {
		switch {
		case op == faultfs.Open && strings.HasSuffix(name, segment.SwapSuffix+segment.DeletedSuffix):
			staged = true
			if len(r.durableNames(layout.Log+segment.CleanedSuffix)) == 0 {
				t.Errorf("%s is written before a .cleaned log is durable", name)
			}
		case op == faultfs.Rename && strings.HasSuffix(name, segment.CleanedSuffix) && !committed:
			committed = true
			r.wantDurable("12.index", "12.timeindex") // of the active segment
		}
		return nil
	}
	must.Succeed(t, r.tryRepair())
	if !staged || !committed {
		t.Errorf("staged %t, committed %t", staged, committed)
	}
	if left := r.durableNames(segment.SwapSuffix); len(left) > 0 {
		t.Errorf("a power loss brings %v back", left)
	}
}
