package logdir

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// readsInFlight blocks the reads of partition.metadata, and returns how many of them a step then waits for.
func readsInFlight(t *testing.T, mem *vfs.Mem, step func(*testing.T, Options)) (n int) {
	synctest.Test(t, func(t *testing.T) {
		var waiting atomic.Int32
		resume := make(chan struct{})
		o := testOptions(faultfs.Wrap(mem, faultfs.Func(func(op faultfs.Op, name string) error {
			if op == faultfs.ReadAt && strings.HasSuffix(name, checkpoint.PartitionMetadataFile) {
				waiting.Add(1)
				<-resume
			}
			return nil
		})), &byHand{}, "/data")
		o.Files.SetLimit(1000)
		go func() {
			synctest.Wait()
			n = int(waiting.Load())
			close(resume)
		}()
		step(t, o)
	})
	return n
}

func TestStartupReadsPartitionsInParallel(t *testing.T) {
	const partitions = maxStartupReaders + 3
	mem := stoppedDisk(t, partitions)
	clone := func() *vfs.Mem { return mem.CrashClone(rand.New(rand.NewPCG(1, 1)), 1) }
	load := func(t *testing.T, o Options) { must.Succeed(t, openManager(t, o).Close(2)) }
	check := func(_ *testing.T, o Options) {
		logs := make([]ExpectedLog, partitions)
		for i := range logs {
			logs[i].Partition = kafka.TopicPartition{Topic: "a", Partition: int32(i)}
		}
		must.Value(must.Value(Open(o)).Inventory()).CheckAll(logs)
	}
	if n := readsInFlight(t, clone(), load); n != maxStartupReaders {
		t.Errorf("%d logs are opened at once", n)
	}
	if n := readsInFlight(t, clone(), check); n != maxStartupReaders {
		t.Errorf("%d logs are checked at once", n)
	}
	must.Succeed(t, mem.Remove("/data/"+checkpoint.CleanShutdownFile))
	if n := readsInFlight(t, clone(), load); n != DefaultSettings().RecoveryThreadsPerDataDir {
		t.Errorf("%d logs are recovered at once", n)
	}
}

// stoppedDiskWithRolls is a stoppedDisk with one partition, which has the given number of inactive segments.
func stoppedDiskWithRolls(t *testing.T, rolls int) *vfs.Mem {
	mem := stoppedDisk(t, 1)
	m := openManager(t, testOptions(mem, &byHand{}, "/data"))
	for range rolls {
		must.Succeed(t, m.Locate()[0].Log.Roll())
		appendIn(t, m.Locate()[0].Log, "v", 0)
	}
	must.Succeed(t, m.Close(2))
	return mem
}

func TestStartupReadsEachInodeOnce(t *testing.T) {
	stats := func(rolls int, replicated bool) int {
		calls := &partitionCalls{}
		o := testOptions(faultfs.Wrap(stoppedDiskWithRolls(t, rolls), calls), &byHand{}, "/data")
		o.Replicated = replicated
		m := must.Value(Open(o))
		defer func() { must.Succeed(t, m.Close(3)) }()
		must.Succeed(t, m.Format("testcluster", 1))
		must.Succeed(t, m.Load(t.Context(), func(kafka.TopicPartition, kafka.UUID) Assignment {
			return Assignment{Assigned: true, Sole: !replicated, Config: commitlog.DefaultConfig()}
		}))
		return calls.count[faultfs.Stat]
	}
	for _, replicated := range []bool{false, true} {
		if more := stats(30, replicated) - stats(10, replicated); more != 20 {
			t.Errorf("replicated %t: 20 more segments need %d more calls of stat", replicated, more)
		}
	}
}

func TestFirstLookupReadsNoInodeOfASkippedSegment(t *testing.T) {
	mem, calls := stoppedDiskWithRolls(t, 10), &partitionCalls{}
	log := openManager(t, testOptions(faultfs.Wrap(mem, calls), &byHand{}, "/data")).Locate()[0].Log
	clear(calls.count)
	_, _, err := log.OffsetForTime(1<<60, log.EndOffset(), nil)
	must.Succeed(t, err)
	calls.expect(t, "reading the seals", map[faultfs.Op]int{faultfs.Stat: 1, faultfs.Open: 1, faultfs.ReadAt: 1})
}
