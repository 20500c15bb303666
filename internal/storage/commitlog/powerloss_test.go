package commitlog

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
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
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t).withCorruptBatch(3)
		staged, committed := false, false
		r.inject = func(op faultfs.Op, name string) error {
			switch {
			case op == faultfs.Open && strings.HasSuffix(name, segment.SwapSuffix+segment.DeletedSuffix):
				staged = true
				if len(r.durableNames(layout.Log+segment.CleanedSuffix)) == 0 {
					t.Errorf("%s is written before a .cleaned log is durable", name)
				}
				if len(r.durableNames(layout.FileName(15, layout.Snapshot))) > 0 {
					t.Errorf("%s is written before the wrong snapshot at the log end is durably removed", name)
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
	})
}

// The leader epochs do not change, so no write of their checkpoint syncs the directory.
func TestTruncationInAnUnflushedSegmentIsDurable(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t).opened()
		r.log.o.Background = func(func()) {}
		must.Succeed(t, r.fetchTo(16), r.log.Flush(), r.fetchTo(18), r.log.TruncateTo(17))
		r.wantDurable(layout.Snapshot, "12.index", "12.timeindex")
	})
}

// The files that recovery writes next describe a log without that segment.
func TestSegmentIsDurablySetAsideBeforeRecoveryWritesAnything(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.opened(t, 8)
		r.log.o.Background = func(func()) {}
		must.Succeed(t, r.log.Roll())
		r.kill()
		r.shorten(segmentPath(4, layout.Log), len(leaderBatch(t, 7))+5) // also loses the epoch of offset 6
		r.mem.SyncAll()
		r.point = 4
		last, writes := layout.FileName(8, layout.Log), 0
		r.inject = func(op faultfs.Op, name string) error {
			if _, err := r.mem.Stat(testDir + "/" + last); err != nil && op == faultfs.WriteAt {
				writes++
				if len(r.durableNames(last)) > 0 {
					t.Errorf("%s is written while a power loss would bring %s back", name, last)
				}
			}
			return nil
		}
		r.opened().inject = nil
		if writes == 0 {
			t.Error("nothing was written after the segment was set aside")
		}
	})
}

func TestCorrectedEpochsAreDurable(t *testing.T) {
	r := newReplica(t, 6)
	must.Succeed(t, r.log.CorrectRemoteEpochs([]checkpoint.EpochSpan{{Epoch: 0, From: 0, To: 4}}))
	r.wantDurableEpochs("0\n2\n0 0\n1 4\n")
}

// After a clean shutdown, no recovery flushes the log.
func TestOpenDurablyDropsTheEpochsOfDeletedRecords(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t)
		r.start = 10
		r.opened().wantDurableEpochs(string(checkpoint.FormatEpochs(r.log.Epochs())))
	})
}

func TestFlushStartSyncsADeletionThatAFullDiskLeftUnsynced(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t).opened()
		r.configure(func(c *Config) { c.RetentionBytes = 300 })
		full := false
		r.inject = func(op faultfs.Op, name string) error {
			full = full || op == faultfs.Rename && strings.HasSuffix(name, layout.Log)
			if full && op == faultfs.SyncDir {
				return syscall.ENOSPC
			}
			return nil
		}
		if n, err := r.log.DeleteOldSegments(r.clock()); n == 0 || err != nil && !errors.Is(err, ErrDiskFull) {
			t.Fatalf("%d segments were deleted: %v", n, err)
		}
		r.inject = nil
		must.Succeed(t, r.log.FlushStart())
		got, want := r.durableNames(layout.Log), namesEndingIn(files(t, r.mem, testDir), layout.Log)
		if !slices.Equal(got, want) {
			t.Errorf("durable segments %v, want %v", got, want)
		}
	})
}

func TestRebuiltSnapshotIsDurable(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t).opened()
		r.remove(layout.Snapshot, 8)
		r.mem.SyncAll()
		held := must.Value(r.log.Snapshot(logview.All))
		defer held.Release()
		must.Value(r.log.ProducerSnapshot(held, 2))
		r.wantDurable()
	})
}

// Without the mark, the next startup would trust the snapshots and indexes that have missed the marker.
func TestUndecidedMarkIsDurableBeforeTheDerivedFiles(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := twoTransactions(t, 5, true, d.replicated)
		d.apply(r.testLog)
		corruptBatch(t, r.testLog, 4, 5, inRecord)
		r.clean, r.point = false, 0
		r.mem.SyncAll()
		mark := layout.Undecided{From: 0, To: 6}.Name()
		writes := 0
		r.inject = func(op faultfs.Op, name string) error {
			if _, err := r.mem.Stat(testDir + "/" + mark); err == nil && op == faultfs.WriteAt {
				writes++
				if len(r.durableNames(mark)) == 0 {
					t.Errorf("%s is written before the mark is durable", name)
				}
			}
			return nil
		}
		r.opened().inject = nil
		if writes == 0 {
			t.Errorf("nothing was written after the mark %s", mark)
		}
	})
}

// After a clean shutdown, no recovery flushes the indexes that Open has rebuilt.
func TestIndexesThatOpenRebuildsAreDurable(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.opened(t, 16)
		must.Succeed(t, r.close())
		r.remove(layout.OffsetIndex, 12)
		r.remove(layout.TimeIndex, 12)
		r.mem.SyncAll()
		r.opened()
		now, after := files(t, r.mem, testDir), files(t, r.afterPowerLoss(1, 0).mem, testDir)
		for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex} {
			name := layout.FileName(12, kind)
			if after[name] == "" || !strings.HasPrefix(now[name], after[name]) { // the rest is preallocated
				t.Errorf("%s has %d bytes after a power loss", name, len(after[name]))
			}
		}
	})
}

// The recovery point passes these snapshots, so no later recovery would write them again.
func TestSnapshotsOfARecoveryAreDurable(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		r := d.stopped(t)
		r.remove(layout.Snapshot, 4, 8, 12, 15)
		r.clean, r.point = false, 0
		r.mem.SyncAll()
		r.opened().wantDurable("12.index", "12.timeindex") // of the active segment
	})
}

// After the split, no file name shows any more that the log began at offset 0.
func TestRestoredEpochsKeepTheOffsetsThatASplitDrops(t *testing.T) {
	w := wideLog(t, []int64{57, 58, 5_000_000_000}, true)
	syncAll(t, w)
	must.Succeed(t, w.open())
	got := files(t, w.crash(rand.New(rand.NewPCG(1, 1)), 0).mem, testDir)[checkpoint.LeaderEpochFile]
	if want := "0\n1\n0 0\n"; got != want || w.log.FirstBaseOffset() != 57 {
		t.Errorf("durable epochs %q, want %q; first segment %d", got, want, w.log.FirstBaseOffset())
	}
}
