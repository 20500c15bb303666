package logdir

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// TestRecoveryIsNotRepeated kills a broker, starts it, and cuts the power. The next startup must read only the last
// segments and lose nothing. The test covers both separate syncs and one sync for all logs.
func TestRecoveryIsNotRepeated(t *testing.T) {
	for _, partitions := range []int{3, syncfsThreshold} {
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(1, 1))
			fsys := vfs.NewMem()
			s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
			for i := range partitions {
				tp := kafka.TopicPartition{Topic: "a", Partition: int32(i)}
				log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
				must.Succeed(t, err)
				for range 3 {
					appendOne(t, log, "v")
					must.Succeed(t, log.Roll())
				}
				appendOne(t, log, "v")
			}
			must.Succeed(t, vfs.WriteFileAtomic(fsys, "/data/"+checkpoint.RecoveryPointFile, []byte("0\n0\n")))
			fsys = fsys.CrashClone(rng, 1)
			for start, want := range []int{4 * partitions, partitions, partitions} {
				o := testOptions(fsys, &byHand{}, "/data")
				o.Metrics = new(commitlog.Metrics)
				s := openManager(t, o)
				if got := int(o.Metrics.SegmentsRecovered.Load()); got != want {
					t.Errorf("start %d: %d segments read, not %d", start, got, want)
				}
				for _, tp := range s.Partitions() {
					log, err := s.Log(tp)
					must.Succeed(t, err)
					if end := log.EndOffset(); end != 4 {
						t.Errorf("start %d: %v ends at %d", start, tp, end)
					}
				}
				fsys = fsys.CrashClone(rng, 0)
			}
		})
	}
}

// When a reader finds corruption, the recovery point on disk moves past it immediately.
func TestCorruptionFoundMovesTheRecoveryPoint(t *testing.T) {
	fsys := vfs.NewMem()
	s := openManager(t, testOptions(fsys, &byHand{}, "/data"))
	log, err := s.Create(kafka.TopicPartition{Topic: "a"}, kafka.UUID{1}, commitlog.DefaultConfig())
	must.Succeed(t, err)
	for range 4 {
		appendOne(t, log, "v")
	}
	must.Succeed(t, s.Close(1))
	name := "/data/a-0/" + layout.FileName(0, layout.Log)
	data := mustRead(t, fsys, name)
	data[len(data)/4+record.HeaderSize] ^= 1
	writeFile(t, fsys, name, data)

	s = openManager(t, testOptions(fsys, &byHand{}, "/data"))
	log, err = s.Log(kafka.TopicPartition{Topic: "a"})
	must.Succeed(t, err)
	appendOne(t, log, "behind")
	slice, err := log.Read(0, commitlog.ReadOptions{MaxBytes: 1 << 20, UpTo: log.EndOffset()})
	must.Succeed(t, err)
	slice.Release()
	points := string(mustRead(t, fsys, "/data/"+checkpoint.RecoveryPointFile))
	if base := log.ActiveBaseOffset(); base != 5 || points != "0\n1\na 0 5\n" {
		t.Errorf("the active segment is %d, recovery points %q", base, points)
	}
	must.Succeed(t, s.Close(1))
}

// Writers of one checkpoint share a temporary file. If they overlapped, a rename would fail the directory.
func TestCheckpointsFromSeveralGoroutines(t *testing.T) {
	s := openManager(t, testOptions(faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(faultfs.Op, string) error {
		runtime.Gosched()
		return nil
	})), &byHand{}, "/data"))
	var writers sync.WaitGroup
	for range 50 {
		writers.Go(s.Checkpoint)
	}
	writers.Wait()
	succeed(t, s.Directories()[0].Err, s.Close(-1))
}
