package metalog

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

var (
	testTime = time.UnixMilli(1_790_000_000_000)
	testVote = QuorumState{Epoch: 1, Leader: None, Voted: 2}
)

func newDisk(t *testing.T) *vfs.Mem {
	disk := vfs.NewMem()
	must.Succeed(t, errors.Join(disk.MkdirAll("/data", 0o755), disk.SyncDir("/")))
	return disk
}

// afterPowerLoss returns only what was synced.
func afterPowerLoss(disk *vfs.Mem) *vfs.Mem { return disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0) }

func optionsOn(fsys vfs.FS) Options {
	return Options{FS: fsys, LogDir: "/data", Clock: func() time.Time { return testTime }}
}

func batchAt(t *testing.T, offset int64, epoch int32) record.Batch {
	topic := &metadata.TopicRecord{Name: fmt.Sprint("t", offset), TopicID: kafka.UUID{1, byte(offset)}}
	batch, _, err := Encode(controller.Decision{Records: []metadata.Record{{Body: topic}}}, offset, epoch, testTime)
	must.Succeed(t, err)
	return batch
}

// testReplica is a loaded log with its replay.
type testReplica struct {
	*Replica
	t      *testing.T
	replay *Replay
}

// loadCopy also appends one record of each epoch, without a sync.
func loadCopy(t *testing.T, fsys vfs.FS, epochs ...int32) testReplica {
	t.Helper()
	c := NewReplica(optionsOn(fsys))
	replay, err := c.Load()
	must.Succeed(t, err)
	for _, epoch := range epochs {
		must.Succeed(t, c.Append(batchAt(t, c.EndOffset(), epoch)))
	}
	return testReplica{c, t, replay}
}

func (c testReplica) snapshot() error {
	c.Commit(c.EndOffset())
	if err := c.replay.Advance(c.Log, c.EndOffset()); err != nil {
		return err
	}
	c.replay.Publish()
	_, _, err := c.Snapshot(c.replay)
	return err
}

// install fetches the snapshot of a leader whose records have these epochs.
func (c testReplica) install(epochs ...int32) error {
	leader := loadCopy(c.t, newDisk(c.t), epochs...)
	must.Succeed(c.t, leader.snapshot())
	data, err := vfs.ReadFile(leader.fs(), leader.snapshotFile(leader.LatestSnapshot()))
	must.Succeed(c.t, err)
	d, err := c.Download(leader.LatestSnapshot(), func(position int64) ([]byte, int64, error) {
		return data[position:min(int(position)+100, len(data))], int64(len(data)), nil
	})
	if err == nil {
		_, err = c.Install(d)
	}
	return err
}

// contents is what a voter relies on after a restart.
type contents struct {
	snapshot, end int64
	voted         int32
}

func (c testReplica) contents() contents {
	state, _, err := c.ReadState()
	must.Succeed(c.t, err)
	return contents{c.LatestSnapshot().EndOffset, c.EndOffset(), state.Voted}
}

// failEachWrite runs a test with an I/O error at the first change of the disk after arm, then at the second, and so on,
// and at last with none. The test returns the error of the operation.
func failEachWrite(t *testing.T, test func(disk *vfs.Mem, faulty vfs.FS, arm func()) error) {
	for n := int32(1); ; n++ {
		var left atomic.Int32
		disk := newDisk(t)
		err := test(disk, faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, _ string) error {
			if op.Mutates() && left.Add(-1) == 0 {
				return syscall.EIO
			}
			return nil
		})), func() { left.Store(n) })
		if left.Load() > 0 {
			must.Succeed(t, err)
			return
		}
	}
}

// The log begins with a vote for node 2, two synced records, and two more that are not synced.
func TestSuccessfulChangesSurviveAPowerLoss(t *testing.T) {
	for name, c := range map[string]struct {
		change func(testReplica) error
		want   contents
	}{
		"sync":     {testReplica.Sync, contents{0, 4, 2}},
		"close":    {testReplica.Close, contents{0, 4, 2}},
		"append":   {func(c testReplica) error { return cmp.Or(c.Append(batchAt(t, 4, 2)), c.Sync()) }, contents{0, 5, 2}},
		"truncate": {func(c testReplica) error { return cmp.Or(c.Truncate(1), c.Sync()) }, contents{0, 1, 2}},
		"snapshot": {testReplica.snapshot, contents{4, 4, 2}},
		"discard":  {testReplica.Discard, contents{0, 0, None}},

		"vote": {func(c testReplica) error { return c.WriteState(QuorumState{Epoch: 2, Voted: 3}) },
			contents{0, 2, 3}},
		"remove the vote": {testReplica.RemoveState, contents{0, 2, None}},

		"install a prefix":        {func(c testReplica) error { return c.install(1, 1, 1) }, contents{3, 4, 2}},
		"install another history": {func(c testReplica) error { return c.install(1, 1, 2) }, contents{3, 3, 2}},
		"install past the end":    {func(c testReplica) error { return c.install(1, 1, 1, 1, 1) }, contents{5, 5, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			failEachWrite(t, func(disk *vfs.Mem, faulty vfs.FS, arm func()) error {
				log := loadCopy(t, faulty, 1, 1)
				must.Succeed(t, errors.Join(log.WriteState(testVote), log.Sync(),
					log.Append(slices.Concat(batchAt(t, 2, 1), batchAt(t, 3, 1)))))
				arm()
				err := c.change(log)
				got := loadCopy(t, afterPowerLoss(disk)).contents()
				if err == nil && got != c.want {
					t.Fatalf("got %+v, want %+v", got, c.want)
				}
				if got.voted != None && got.end < 2 && name != "truncate" {
					t.Fatalf("after %v, the voter has lost records but kept its vote: %+v", err, got)
				}
				return err
			})
		})
	}
}

// A voter without a segment stops voting. The log is empty, because clearing leader epochs would sync the directory.
func TestLogHasASegmentAfterInstallAndPowerLoss(t *testing.T) {
	disk := newDisk(t)
	must.Succeed(t, loadCopy(t, disk).install(1, 1))
	for seed := range uint64(32) {
		crashed := disk.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5)
		if !must.Value(NewReplica(optionsOn(crashed)).HasSegments()) {
			t.Fatalf("seed %d: no segment is left:\n%s", seed, crashed)
		}
	}
}

func TestAppendOfASingleNodeSurvivesAPowerLoss(t *testing.T) {
	for _, full := range []bool{false, true} {
		failEachWrite(t, func(disk *vfs.Mem, faulty vfs.FS, arm func()) error {
			s := NewStandalone(optionsOn(faulty))
			_, err := s.Load(nil)
			must.Succeed(t, err)
			if full {
				s.UseMemory(syscall.ENOSPC)
				must.Succeed(t, s.Reopen())
			}
			arm()
			if err := cmp.Or(s.Lead(testVote), s.Append(batchAt(t, 0, 1))); err != nil {
				return err
			}
			if returned, err := s.ReturnToDisk(); !returned {
				return fmt.Errorf("still in memory: %w", err)
			}
			if got := loadCopy(t, afterPowerLoss(disk)).contents(); got != (contents{0, 1, 2}) || s.InMemory() {
				t.Fatalf("full disk: %v: got %+v", full, got)
			}
			return nil
		})
	}
}

func TestRestoredBootstrapFileSurvivesAPowerLoss(t *testing.T) {
	disk := newDisk(t)
	o := optionsOn(disk)
	o.OtherDirs = []string{"/missing", "/"}
	must.Succeed(t, WriteBootstrapRecords(disk, "/", testTime, controller.BootstrapFeatures()[:1]))
	must.Succeed(t, vfs.WriteFileAtomic(disk, "/data/"+BootstrapFile, []byte("corrupt")))
	_, err := NewStandalone(o).Bootstrap()
	must.Succeed(t, err)
	if records, err := readBootstrap(afterPowerLoss(disk), "/data"); len(records) != 1 {
		t.Errorf("got %v, %v, want the record of the other directory", records, err)
	}
}

// The voter may vote again once its log has reached the former end.
func TestSalvagedBatchesSurviveAPowerLoss(t *testing.T) {
	disk := newDisk(t)
	old := loadCopy(t, disk, 1, 1, 1, 1)
	must.Succeed(t, errors.Join(old.WriteState(testVote), old.Close()))
	must.Succeed(t, disk.FlipBit(old.dir+"/"+layout.FileName(0, layout.Log), int64(2*len(batchAt(t, 0, 1))-1), 0))
	r := NewReplica(optionsOn(disk))
	_, err := r.Recover(true, []int32{1, 2, 3})
	must.Succeed(t, err)
	must.Succeed(t, errors.Join(r.Append(batchAt(t, 1, 1)), r.Sync(), r.Salvage()))
	if end := loadCopy(t, afterPowerLoss(disk)).EndOffset(); end != 4 {
		t.Errorf("the log ends at %d, want 4", end)
	}
}

func TestRestartAfterAFailedSyncMakesTheLogDurable(t *testing.T) {
	disk := newDisk(t)
	var broken atomic.Bool
	c := loadCopy(t, faultfs.Wrap(disk, &faultfs.Nth{N: 1, Match: func(op faultfs.Op, _ string) bool {
		return broken.Load() && op == faultfs.Sync
	}}), 1)
	must.Succeed(t, errors.Join(c.Sync(), c.snapshot()))
	for range 200 { // several pages
		must.Succeed(t, c.Append(batchAt(t, c.EndOffset(), 1)))
	}
	broken.Store(true)
	if c.Sync() == nil {
		t.Fatal("the sync has succeeded")
	}
	must.Succeed(t, errors.Join(c.Abandon(), loadCopy(t, disk, 2).Close()))
	if end := loadCopy(t, afterPowerLoss(disk)).EndOffset(); end != 202 {
		t.Errorf("the log ends at %d", end)
	}
}

// A power loss could otherwise keep the new batch and lose a recovered one, and the node would not start again.
func TestRecoveredBatchesAreSyncedBeforeTheNextAppend(t *testing.T) {
	var unsynced bool
	disk := faultfs.Wrap(newDisk(t), faultfs.Func(func(op faultfs.Op, name string) error {
		if strings.HasSuffix(name, layout.Log) && (op == faultfs.WriteAt || op == faultfs.Sync) {
			if op == faultfs.WriteAt && unsynced {
				t.Errorf("%s is written twice without a sync", name)
			}
			unsynced = op == faultfs.WriteAt
		}
		return nil
	}))
	for range 2 {
		s := NewStandalone(Options{FS: disk, LogDir: "/data", Clock: time.Now})
		must.Value(s.Load(nil))
		must.Succeed(t, s.Append(batchAt(t, s.EndOffset(), 1)), s.Abandon())
	}
}

// A killed process has removed quorum-state without a sync.
func TestRecoverMakesTheFilesThatItFindsDurable(t *testing.T) {
	disk := newDisk(t)
	c := loadCopy(t, disk, 1)
	must.Succeed(t, c.Sync(), c.WriteState(testVote), c.Close(), disk.Remove(c.stateFile()))
	var mu sync.Mutex
	r := NewReplica(optionsOn(faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if _, err := afterPowerLoss(disk).Stat(c.stateFile()); err == nil && op == faultfs.Open {
			t.Errorf("%s is opened while a power loss would bring quorum-state back", name)
		}
		return nil
	}))))
	must.Value(r.Recover(true, []int32{1, 2, 3}))
}
