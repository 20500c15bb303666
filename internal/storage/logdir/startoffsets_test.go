package logdir

import (
	"io/fs"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// startTest is a log of 12 unflushed records, with two in each segment.
type startTest struct {
	*Manager
	t          *testing.T
	mem        *vfs.Mem
	log        *commitlog.Log
	replicated bool

	noBlocks, noInodes bool
	checkpoints        int
}

func newStartTest(t *testing.T, replicated bool) *startTest {
	s := &startTest{t: t, mem: vfs.NewMem(), replicated: replicated}
	s.Manager = s.open(faultfs.Wrap(s.mem, s))
	s.log = s.fill(partitionA)
	return s
}

func (s *startTest) Inject(op faultfs.Op, name string) error {
	if s.noBlocks && op == faultfs.WriteAt || s.noInodes && op == faultfs.Open && !exists(s.t, s.mem, name) {
		return &fs.PathError{Op: string(op), Path: name, Err: syscall.ENOSPC}
	}
	if op == faultfs.Rename && strings.Contains(name, checkpoint.LogStartOffsetFile) {
		s.checkpoints++
	}
	return nil
}

func (s *startTest) open(fsys vfs.FS) *Manager {
	o := testOptions(fsys, &byHand{}, "/one")
	o.Replicated = s.replicated
	set := must.Value(Open(o))
	must.Succeed(s.t, set.Load(s.t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment {
		return Assignment{Assigned: true, TopicID: kafka.UUID{9}, Config: smallSegments()}
	}))
	return set
}

func (s *startTest) fill(tp kafka.TopicPartition) *commitlog.Log {
	log := must.Value(s.Create(tp, kafka.UUID{9}, smallSegments()))
	for range 12 {
		appendOne(s.t, log, "v")
	}
	log.UpdateHighWatermark(12)
	return log
}

func (s *startTest) deleteRecords(before, wantDurable int64) {
	s.t.Helper()
	must.Succeed(s.t, s.log.SetStartOffset(before))
	s.SaveStartOffsets(partitionA)
	if s.log.DurableStartOffset() != wantDurable || anyOffline(s.Manager) {
		s.t.Fatalf("durable start %d, want %d: %+v", s.log.DurableStartOffset(), wantDurable, s.Directories())
	}
}

func (s *startTest) wantStartAfterPowerLoss(want int64) {
	s.t.Helper()
	for seed := range uint64(6) {
		disk := s.mem.CrashClone(rand.New(rand.NewPCG(seed, 0)), float64(seed)/5)
		if got := must.Value(s.open(disk).Log(partitionA)).StartOffset(); got != want {
			s.t.Fatalf("seed %d: the log starts at %d, want %d", seed, got, want)
		}
	}
}

func TestSavedStartOffsetSurvivesPowerLoss(t *testing.T) {
	for name, replicated := range map[string]bool{"single node": false, "replica": true} {
		t.Run(name, func(t *testing.T) {
			s := newStartTest(t, replicated)
			for _, start := range []int64{3, 6, 12} {
				s.deleteRecords(start, start)
				s.wantStartAfterPowerLoss(start)
				s.retain()
				s.Checkpoint() // omits a log that starts at its first segment
				s.wantStartAfterPowerLoss(start)
			}
		})
	}
}

func TestStartOffsetsShareOneCheckpoint(t *testing.T) {
	s := newStartTest(t, false)
	for i := range int32(5) {
		must.Succeed(t, s.fill(kafka.TopicPartition{Topic: "many", Partition: i}).SetStartOffset(3))
	}
	s.checkpoints = 0
	s.SaveStartOffsets(s.Partitions()...)
	s.SaveStartOffsets(s.Partitions()...)
	starts := must.Value(checkpoint.ReadOffsets(s.mem, "/one/"+checkpoint.LogStartOffsetFile))
	if s.checkpoints != 1 || len(starts) != 5 {
		t.Errorf("%d checkpoints have stored %v", s.checkpoints, starts)
	}
}

func TestSavingOneStartOffsetKeepsTheEntriesOfOtherLogs(t *testing.T) {
	s := newStartTest(t, false)
	saved, unsaved := kafka.TopicPartition{Topic: "saved"}, kafka.TopicPartition{Topic: "unsaved"}
	must.Succeed(t, s.fill(saved).SetStartOffset(5))
	s.SaveStartOffsets(saved)
	later := s.fill(unsaved)
	must.Succeed(t, later.SetStartOffset(7))
	s.deleteRecords(3, 3)
	starts := must.Value(checkpoint.ReadOffsets(s.mem, "/one/"+checkpoint.LogStartOffsetFile))
	if want := (checkpoint.Offsets{partitionA: 3, saved: 5}); !maps.Equal(starts, want) {
		t.Errorf("the checkpoint has %v, want %v", starts, want)
	}
	if got := later.DurableStartOffset(); got != 0 {
		t.Errorf("the log without an entry reports the durable start %d", got)
	}
}

func TestConcurrentCallersShareACheckpointOfStartOffsets(t *testing.T) {
	const callers = 5
	s := newStartTest(t, false)
	for i := range int32(callers) {
		must.Succeed(t, s.fill(kafka.TopicPartition{Topic: "many", Partition: i}).SetStartOffset(3))
	}
	s.checkpoints = 0
	d := s.allDirs()[0]
	d.checkpointMu.Lock()
	var saving sync.WaitGroup
	for i := range int32(callers) {
		saving.Go(func() { s.SaveStartOffsets(kafka.TopicPartition{Topic: "many", Partition: i}) })
	}
	eventually.True(t, "all callers to wait", func() bool {
		d.waitingStarts.mu.Lock()
		defer d.waitingStarts.mu.Unlock()
		return len(d.waitingStarts.partitions) == callers
	})
	d.checkpointMu.Unlock()
	saving.Wait()
	starts := must.Value(checkpoint.ReadOffsets(s.mem, "/one/"+checkpoint.LogStartOffsetFile))
	if s.checkpoints != 1 || len(starts) != callers {
		t.Errorf("%d checkpoints have stored %v", s.checkpoints, starts)
	}
}

func TestStartOffsetIsSavedOnAFullDisk(t *testing.T) {
	s := newStartTest(t, true)
	s.noBlocks = true
	s.deleteRecords(3, 3)
	s.wantStartAfterPowerLoss(3)
	if got := OwnStartOffset(s.mem, "/one", s.log.Dir(), 0); got != 3 {
		t.Errorf("the tools start the log at %d, want 3", got)
	}

	s.mem = s.mem.CrashClone(rand.New(rand.NewPCG(1, 0)), 1)
	s.Manager = s.open(faultfs.Wrap(s.mem, s)) // the log is in memory now
	s.log = must.Value(s.Log(partitionA))
	s.deleteRecords(5, 5)
	s.wantStartAfterPowerLoss(5)
	s.noInodes = true
	s.deleteRecords(7, 5)

	s.noBlocks, s.noInodes = false, false
	s.persistInMemory()
	s.wantStartAfterPowerLoss(7)
	if got := MarkedStart(s.mem, s.log.Dir()); got != 0 {
		t.Errorf("the marker for offset %d outlasts the checkpoint", got)
	}
}

func TestTruncationRemovesAStartMarker(t *testing.T) {
	s := newStartTest(t, true)
	s.noBlocks = true
	s.deleteRecords(3, 3)
	s.noBlocks = false
	must.Succeed(t, s.log.TruncateFully(1))
	for range 4 {
		appendOne(t, s.log, "v")
	}
	must.Succeed(t, s.log.Flush())
	s.wantStartAfterPowerLoss(1)
	s.deleteRecords(3, 3)
	s.wantStartAfterPowerLoss(3)
}

// The first restart drops the last leader epoch. The second must not take the entry for that of the deleted topic.
func TestEmptiedLogOfARecreatedTopicKeepsItsStart(t *testing.T) {
	s := newStartTest(t, true)
	must.Succeed(t, s.Delete(partitionA))
	s.log = s.fill(partitionA)
	s.deleteRecords(12, 12)
	s.mem = s.mem.CrashClone(rand.New(rand.NewPCG(1, 0)), 1)
	s.open(s.mem)
	s.wantStartAfterPowerLoss(12)
}

func TestRemovedStartMarkerDoesNotReturnAfterPowerLoss(t *testing.T) {
	s := newStartTest(t, true)
	s.noBlocks = true
	s.deleteRecords(3, 3)
	s.noBlocks = false
	s.Checkpoint()
	if got := MarkedStart(s.mem.CrashClone(rand.New(rand.NewPCG(1, 0)), 0), s.log.Dir()); got != 0 {
		t.Errorf("the marker for offset %d is back", got)
	}
	s.wantStartAfterPowerLoss(3)
}

func TestCheckpointedStartHoldsWithoutLeaderEpochs(t *testing.T) {
	for _, epochs := range []string{"0\n0\n", "corrupt"} {
		disk := vfs.NewMem()
		must.Succeed(t, disk.MkdirAll("/one/a-0", 0o755))
		writeFile(t, disk, "/one/a-0/"+checkpoint.LeaderEpochFile, []byte(epochs))
		if got := OwnStartOffset(disk, "/one", "/one/a-0", 5); got != 5 {
			t.Errorf("epochs %q: the log starts at %d, want 5", epochs, got)
		}
	}
}
