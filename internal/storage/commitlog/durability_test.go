package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// Kafka's recovery would delete the records after the corruption, unless the saved recovery point lies beyond it.
func TestCorruptionIsBelowTheRecoveryPointBeforeThatIsSaved(t *testing.T) {
	r := stoppedReplica(t)
	corruptBatch(t, r.testLog, 12, 12, inRecord)
	r.opened().leaveUnflushed()
	r.later = nil // the flush after the roll does not get its turn
	if _, err := readAll(r.log); !errors.Is(err, ErrCorruptMessage) {
		t.Fatalf("read: %v", err)
	}
	r.tick()
	if r.point != 16 {
		t.Errorf("saved recovery point %d, want 16", r.point)
	}
	r.wantDurable("16.", layout.Snapshot)
}

// legacyMessage returns a message of magic 1 with an empty key and value.
func legacyMessage(offset int64) []byte {
	body := append([]byte{1}, make([]byte, 17)...)
	b := binary.BigEndian.AppendUint64(nil, uint64(offset))
	b = binary.BigEndian.AppendUint32(b, uint32(4+len(body)))
	return append(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body)), body...)
}

// wantDurableEpochs checks the leader epochs that a power loss would leave.
func (r *replicaLog) wantDurableEpochs(want string) {
	r.t.Helper()
	if got := files(r.t, r.afterPowerLoss(1, 0).mem, testDir)[checkpoint.LeaderEpochFile]; got != want {
		r.t.Errorf("durable leader epochs %q, want %q", got, want)
	}
}

// failWrites fails the writes to the files with a text in their name.
func (r *replicaLog) failWrites(text string, err error) {
	r.inject = func(op faultfs.Op, name string) error {
		if op == faultfs.WriteAt && strings.Contains(name, text) {
			return err
		}
		return nil
	}
}

func TestLeaderEpochsAreDurableBeforeTheirRecords(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*Log) error
		batch   []byte
		want    string
	}{
		"old format": {batch: legacyMessage(2), want: "0\n0\n"},
		"new epoch":  {batch: fetched(2, 1, 5), want: "0\n2\n0 0\n5 2\n"},
		"dropped epoch": {func(l *Log) error {
			defer l.DropEmptyEpoch()
			return l.AssignEpoch(5)
		}, fetched(2, 1, 0), "0\n1\n0 0\n"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReplica(t, 2)
			if c.prepare != nil {
				must.Succeed(t, c.prepare(r.log))
			}
			r.failWrites(checkpoint.LeaderEpochFile, syscall.ENOSPC)
			if _, err := r.log.AppendAsFollower(c.batch); !errors.Is(err, ErrDiskFull) || r.log.EndOffset() != 2 {
				t.Fatalf("on a full disk: %v, log end offset %d", err, r.log.EndOffset())
			}
			r.inject = nil
			replicate(t, r.log, c.batch)
			r.wantDurableEpochs(c.want)
		})
	}
}

// Otherwise the records that take the place of the lost ones would belong to the wrong epoch after another crash.
func TestRecoveryDurablyDropsTheEpochsOfLostRecords(t *testing.T) {
	r := newReplica(t, 3)
	must.Succeed(t, errors.Join(r.log.Flush(), r.fetchTo(4)))
	r.wantDurableEpochs("0\n2\n0 0\n1 3\n")
	r.afterPowerLoss(1, 0).opened().wantDurableEpochs("0\n1\n0 0\n")
}

func TestCopyIsIncompleteWithoutItsLeaderEpochs(t *testing.T) {
	original, r := newReplica(t, 3), newReplica(t, 3)
	must.Succeed(t, original.log.AssignEpoch(9))
	r.failWrites(checkpoint.LeaderEpochFile, syscall.ENOSPC)
	if err := r.log.CompleteFuture(original.log); !errors.Is(err, ErrDiskFull) {
		t.Errorf("on a full disk: %v", err)
	}
}

// A flush syncs the directory only for a new segment, not for a new snapshot or transaction index.
func TestCopyThatWasFlushedEarlyIsDurableWhenComplete(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		original, r := d.stopped(t).opened(), d.opened(t, 13)
		must.Succeed(t, errors.Join(r.log.Flush(), r.log.CompleteFuture(original.log)))
		r.wantDurable()
	})
}

func TestNewFirstSegmentIsDurableBeforeLocalRetention(t *testing.T) {
	for _, flushedTo := range []int64{13, 16} {
		r := newReplica(t, flushedTo)
		r.log.o.Tier, r.log.o.Background = &uploads{copies: []keptUpload{{next: 16}}}, func(func()) {}
		r.configure(func(c *Config) { c.RemoteStorageEnable, c.LocalRetentionBytes = true, 0 })
		must.Succeed(t, errors.Join(r.log.Flush(), r.fetchTo(17)))
		r.once(faultfs.Rename, "00.log", func() {
			_, exists := files(t, r.afterPowerLoss(1, 0).mem, testDir)[layout.FileName(16, layout.Log)]
			r.wantDurable("16.log", "index")
			if !exists {
				t.Error("a power loss removes the only segment that stays")
			}
		})
		_, err := r.log.deleteAllExpired(TooLarge, r.clock())
		must.Succeed(t, err)
	}
}

// A segment that was flushed before needs no shared sync, but its snapshot does.
func TestSharedSyncCoversTheSnapshotOfARoll(t *testing.T) {
	r := newReplica(t, 15)
	r.leaveUnflushed()
	must.Succeed(t, r.log.Flush())
	r.log.o.SyncAll, r.log.o.SyncAllMinFiles = r.syncFileSystem, 1
	r.tick()
	r.wantDurable()
}

func TestSegmentThatRecoverySetsAsideStaysGone(t *testing.T) {
	r := newReplica(t, 8)
	must.Succeed(t, errors.Join(r.log.Roll(), r.close()))
	r.crashedAt(4)
	r.shorten(segmentPath(4, layout.Log), 5)
	l, err := Open(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg,
		LastRun: recovery.LastRun{RecoveryPoint: 4}})
	must.Succeed(t, err)
	if _, err := r.afterPowerLoss(1, 0).mem.Stat(segmentPath(8, layout.Log)); err == nil || l.EndOffset() != 7 {
		t.Errorf("log end offset %d; segment 8 after a power loss: %v", l.EndOffset(), err)
	}
}

func TestFailedRollAndCloseAreReported(t *testing.T) {
	for name, call := range map[string]func(*Log) error{"roll": (*Log).Roll, "close": (*Log).Close} {
		for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
			r, failed := newReplica(t, 3), false
			r.log.o.Failed = func(error) { failed = true }
			r.failWrites(layout.Snapshot, cause)
			if err := call(r.log); !errors.Is(err, cause) || failed == IsFull(cause) {
				t.Errorf("%s with %v: %v; the log has failed: %v", name, cause, err, failed)
			}
		}
	}
}

// A seal lets the next startup skip the checks of a segment.
func TestFailedFlushSealsNoSegment(t *testing.T) {
	r := newReplica(t, 3)
	fault := faultfs.Nth{N: 1, Match: func(op faultfs.Op, _ string) bool { return op == faultfs.Sync }}
	r.inject = fault.Inject
	must.Succeed(t, r.log.Roll())
	if stored, _ := verification.Read(r.mem, testDir); len(stored) > 0 || r.log.RecoveryPoint() > 0 {
		t.Errorf("seals %v, recovery point %d", stored, r.log.RecoveryPoint())
	}
}

// With the segment but without the snapshot, the replica would continue without knowing its producers.
func TestRemoteSnapshotIsDurableBeforeTheFirstSegmentExists(t *testing.T) {
	r := stoppedReplica(t).opened()
	r.configure(func(c *Config) { c.RemoteStorageEnable = true })
	snapshot := producerstate.EncodeSnapshot(r.log.ActiveProducers())
	r.once(faultfs.Open, "40.log", func() { r.wantDurable() })
	must.Succeed(t, r.log.StartFromTier(20, 40, []checkpoint.EpochEntry{{Epoch: 7}}, snapshot))
}

// An outdated manifest would make an intact log look incomplete.
func TestRemovedManifestDoesNotReturnAfterPowerLoss(t *testing.T) {
	r := stoppedReplica(t)
	r.replicated = false
	if _, exists := files(t, r.opened().afterPowerLoss(1, 0).mem, testDir)[layout.ManifestFile]; exists {
		t.Error("the manifest has returned")
	}
}

func TestCopyIsIncompleteAfterAnyFailedSync(t *testing.T) {
	eachFault(t, func(f *fault) {
		original, r := newReplica(t, 7), newReplica(t, 6)
		must.Succeed(t, original.log.SetStartOffset(1))
		r.inject = f.inject
		if r.log.CompleteFuture(original.log) == nil && f.op == faultfs.SyncDir {
			t.Error("the error was ignored")
		}
	})
}
