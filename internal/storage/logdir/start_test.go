package logdir

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// stoppedDisk returns a cleanly stopped log directory whose partitions have one record each, in leader epoch 0.
func stoppedDisk(t *testing.T, partitions int) *vfs.Mem {
	mem := vfs.NewMem()
	s := openManager(t, testOptions(mem, &byHand{}, "/data"))
	for i := range partitions {
		log, err := s.Create(kafka.TopicPartition{Topic: "a", Partition: int32(i)}, kafka.UUID{1},
			commitlog.DefaultConfig())
		must.Succeed(t, err)
		appendIn(t, log, "v", 0)
	}
	must.Succeed(t, s.Close(1))
	return mem
}

// partitionCalls counts the calls that concern partitions, including syncs of the whole file system.
type partitionCalls struct {
	mu    sync.Mutex
	count map[faultfs.Op]int
}

func (c *partitionCalls) Inject(op faultfs.Op, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == nil {
		c.count = map[faultfs.Op]int{}
	}
	if op == faultfs.SyncAll || strings.HasPrefix(name, "/data/a-") {
		c.count[op]++
	}
	return nil
}

func (c *partitionCalls) expect(t *testing.T, when string, want map[faultfs.Op]int) {
	t.Helper()
	if !maps.Equal(c.count, want) {
		t.Errorf("%s: got the calls %v, want %v", when, c.count, want)
	}
	clear(c.count)
}

func TestCallsOfACleanStart(t *testing.T) {
	const n = max(syncfsThreshold, manyPartitions)
	mem, calls := stoppedDisk(t, n), &partitionCalls{}
	o := testOptions(faultfs.Wrap(mem, calls), &byHand{}, "/data")
	s := openManager(t, o)
	calls.expect(t, "start", map[faultfs.Op]int{faultfs.ReadDir: n, faultfs.Stat: 2 * n, faultfs.Open: 6 * n,
		faultfs.ReadAt: 8 * n, faultfs.Truncate: 2 * n})
	if open := o.Files.Stats().Open; open > 0 {
		t.Errorf("%d files stay open", open)
	}
	must.Succeed(t, s.Close(2))
	calls.expect(t, "stop", map[faultfs.Op]int{faultfs.Open: 2 * n, faultfs.Truncate: 2 * n, faultfs.SyncAll: 1})
}

// Each log has records beyond its recovery point, which need a snapshot, and a leader epoch without records.
func TestRecoveriesShareTheirSyncs(t *testing.T) {
	const n = syncfsThreshold
	mem, random := stoppedDisk(t, n), rand.New(rand.NewPCG(1, 2))
	for _, l := range openManager(t, testOptions(mem, &byHand{}, "/data")).Locate() {
		appendIn(t, l.Log, "v", 0)
		must.Succeed(t, l.Log.AssignEpoch(1))
	}
	killed, calls := mem.CrashClone(random, 1), &partitionCalls{}
	openManager(t, testOptions(faultfs.Wrap(killed, calls), &byHand{}, "/data"))
	single, shared := calls.count[faultfs.Sync]+calls.count[faultfs.SyncDir], calls.count[faultfs.SyncAll]
	if single > 0 || shared > 3 {
		t.Errorf("%d syncs of single files and %d of the file system", single, shared)
	}
	durable := killed.CrashClone(random, 0)
	expectEpochs(t, "after a power loss", durable, 0, oldEpochs)
	for i := range n {
		if data, err := vfs.ReadFile(durable, fmt.Sprintf("/data/a-%d/%020d.snapshot", i, 2)); len(data) == 0 {
			t.Errorf("partition %d has no durable snapshot (%v)", i, err)
		}
	}
}

// Without a leader epoch to drop, the recoveries write no checkpoint of the epochs.
func TestSharedRecoveriesAreDurableWithoutNewEpochs(t *testing.T) {
	mem, random := stoppedDisk(t, syncfsThreshold), rand.New(rand.NewPCG(1, 2))
	for _, l := range openManager(t, testOptions(mem, &byHand{}, "/data")).Locate() {
		appendIn(t, l.Log, "v", 0)
	}
	killed := mem.CrashClone(random, 1)
	openManager(t, testOptions(killed, &byHand{}, "/data"))
	durable := killed.CrashClone(random, 0)
	for i := range syncfsThreshold {
		if data, err := vfs.ReadFile(durable, fmt.Sprintf("/data/a-%d/%020d.snapshot", i, 2)); len(data) == 0 {
			t.Errorf("partition %d has no durable snapshot (%v)", i, err)
		}
	}
}

// The first power loss takes a record, but not its leader epoch. A second one interrupts the shared recovery.
func TestPowerLossDuringSharedRecoveries(t *testing.T) {
	mem, random := stoppedDisk(t, syncfsThreshold), rand.New(rand.NewPCG(1, 2))
	for _, l := range openManager(t, testOptions(mem, &byHand{}, "/data")).Locate() {
		appendIn(t, l.Log, "flushed", 0)
		must.Succeed(t, l.Log.Flush())
		appendIn(t, l.Log, "lost", 5)
		must.Succeed(t, l.Log.AssignEpoch(6))
	}
	first := mem.CrashClone(random, 0)
	var mu sync.Mutex
	var disks []*vfs.Mem
	openManager(t, testOptions(faultfs.Wrap(first, faultfs.Func(func(op faultfs.Op, name string) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Mutates() && (!strings.HasPrefix(name, "/data/a-") || strings.HasPrefix(name, "/data/a-7/")) {
			disks = append(disks, first.CrashClone(random, 0.5))
		}
		return nil
	})), &byHand{}, "/data"))
	for i, disk := range disks {
		for _, l := range openManager(t, testOptions(disk, &byHand{}, "/data")).Locate() {
			if offset := appendIn(t, l.Log, "new", 3); offset != 2 {
				t.Errorf("power loss %d: %s continues at %d", i, l.Log.Dir(), offset)
			}
		}
		expectEpochs(t, fmt.Sprint("power loss ", i), disk.CrashClone(random, 0), 0, "0\n2\n0 0\n3 2\n")
	}
}

// Kafka extends the indexes at its start too, and "log ls" shows their sizes.
func TestCleanStartGrowsTheIndexes(t *testing.T) {
	mem := stoppedDisk(t, 1)
	s := openManager(t, testOptions(mem, &byHand{}, "/data"))
	expect := func(when string, offsets, times int64) {
		t.Helper()
		for suffix, want := range map[string]int64{layout.OffsetIndex: offsets, layout.TimeIndex: times} {
			info, err := mem.Stat("/data/a-0/" + layout.FileName(0, suffix))
			must.Succeed(t, err)
			if info.Size() != want {
				t.Errorf("%s: %s has %d bytes, want %d", when, suffix, info.Size(), want)
			}
		}
	}
	expect("after the start", 10485760, 10485756)
	log, err := s.Log(kafka.TopicPartition{Topic: "a"})
	must.Succeed(t, err)
	appendIn(t, log, "v", 0)
	if log.ActiveBaseOffset() != 0 {
		t.Error("the indexes counted as full, and the segment rolled")
	}
	expect("after an append", 10485760, 10485756)
	must.Succeed(t, s.Close(2))
	expect("after the stop", 0, 12)
}

const oldEpochs, newEpochs = "0\n1\n0 0\n", "0\n2\n0 0\n2 1\n"

// startInEpoch2 loads the directory and begins a leader epoch in memory, as a single node does.
func startInEpoch2(t *testing.T, fsys vfs.FS) *Manager {
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	for _, l := range s.Locate() {
		must.Succeed(t, l.Log.NoteEpoch(2))
	}
	return s
}

// expectEpochs checks that each partition from first on has one of the given checkpoints.
func expectEpochs(t *testing.T, when string, fsys vfs.FS, first int, want ...string) {
	t.Helper()
	for i := first; i < syncfsThreshold; i++ {
		got, err := vfs.ReadFile(fsys, fmt.Sprintf("/data/a-%d/%s", i, checkpoint.LeaderEpochFile))
		if err != nil || !slices.Contains(want, string(got)) {
			t.Errorf("%s: partition %d has the epochs %q, want one of %q (%v)", when, i, got, want, err)
		}
	}
}

func TestLeaderEpochsShareTwoSyncs(t *testing.T) {
	const n = syncfsThreshold
	for name, c := range map[string]struct {
		write func(*Manager)
		syncs int
	}{
		"background": {(*Manager).FlushEpochsSoon, 2},
		"stop":       {func(s *Manager) { must.Succeed(t, s.Close(2)) }, 3},
	} {
		mem, calls, random := stoppedDisk(t, n), &partitionCalls{}, rand.New(rand.NewPCG(1, 2))
		s := startInEpoch2(t, faultfs.Wrap(mem, faultfs.Func(func(op faultfs.Op, file string) error {
			if op == faultfs.SyncAll {
				expectEpochs(t, name+", power loss", mem.CrashClone(random, 0.5), 0, oldEpochs, newEpochs)
			}
			if op == faultfs.Open || op == faultfs.Truncate || !op.Mutates() { // only the indexes are truncated
				return nil
			}
			return calls.Inject(op, file)
		})))
		c.write(s)
		calls.expect(t, name, map[faultfs.Op]int{faultfs.WriteAt: n, faultfs.Rename: n, faultfs.SyncAll: c.syncs})
		expectEpochs(t, name+", afterwards", mem.CrashClone(random, 0), 0, newEpochs)
		for _, l := range s.Locate() {
			if l.Log.EpochsPending() {
				t.Errorf("%s: %s would write its epochs again", name, l.Partition)
			}
		}
		must.Succeed(t, s.Close(2))
	}
}

func TestBrokerOfAClusterSyncsEpochsOneByOne(t *testing.T) {
	mem, calls := stoppedDisk(t, syncfsThreshold), &partitionCalls{}
	s := startInEpoch2(t, faultfs.Wrap(mem, calls))
	s.opts.Replicated = true
	s.FlushEpochsSoon()
	if n := calls.count[faultfs.SyncAll]; n > 0 {
		t.Errorf("%d syncs of the file system", n)
	}
	expectEpochs(t, "afterwards", mem.CrashClone(rand.New(rand.NewPCG(1, 2)), 0), 0, newEpochs)
}

// An append does not wait for the shared syncs. Its epoch is durable at once, and the remaining steps leave it alone.
func TestChangesBetweenTheSharedSyncs(t *testing.T) {
	const appended = "0\n2\n0 0\n3 1\n"
	for _, during := range []int{1, 2} {
		mem, random, syncs := stoppedDisk(t, syncfsThreshold), rand.New(rand.NewPCG(1, 2)), 0
		expectAppended := func(when string) {
			got, err := vfs.ReadFile(mem.CrashClone(random, 0), "/data/a-0/"+checkpoint.LeaderEpochFile)
			if err != nil || string(got) != appended {
				t.Errorf("sync %d, %s: got the epochs %q, want %q (%v)", during, when, got, appended, err)
			}
		}
		var logs [2]*commitlog.Log
		s := startInEpoch2(t, faultfs.Wrap(mem, faultfs.Func(func(op faultfs.Op, _ string) error {
			if op != faultfs.SyncAll {
				return nil
			}
			if syncs++; syncs == during {
				appendIn(t, logs[0], "v", 3)
				expectAppended("after the append")
				must.Succeed(t, logs[1].NoteEpoch(3))
			}
			return nil
		})))
		for i := range logs {
			logs[i], _ = s.Log(kafka.TopicPartition{Topic: "a", Partition: int32(i)})
		}
		s.FlushEpochsSoon()
		expectAppended("at the end")
		expectEpochs(t, "at the end", mem, 2, newEpochs)
		if !logs[1].EpochsPending() {
			t.Errorf("sync %d: an epoch that began meanwhile counts as written", during)
		}
		must.Succeed(t, s.Close(2))
	}
}

func TestFailureAmongTheSharedSyncs(t *testing.T) {
	stopped, random := stoppedDisk(t, syncfsThreshold), rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		op  faultfs.Op
		nth int64
	}{{faultfs.WriteAt, 5}, {faultfs.SyncAll, 1}, {faultfs.Rename, 5}, {faultfs.SyncAll, 2}} {
		mem := stopped.CrashClone(random, 1)
		s := startInEpoch2(t, faultfs.Wrap(mem, &faultfs.Nth{N: c.nth, Match: func(op faultfs.Op, name string) bool {
			return op == c.op && (op == faultfs.SyncAll || strings.Contains(name, checkpoint.LeaderEpochFile))
		}}))
		s.FlushEpochsSoon()
		if s.Directories()[0].Err == nil {
			t.Errorf("%v: the directory stays online", c)
		}
		must.Succeed(t, s.Close(2))
		expectEpochs(t, fmt.Sprint(c), mem.CrashClone(random, 0.5), 0, oldEpochs, newEpochs)
		if exists(t, mem, filepath.Join("/data", checkpoint.CleanShutdownFile)) {
			t.Errorf("%v: a clean marker was written", c)
		}
	}
}
