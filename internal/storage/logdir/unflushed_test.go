package logdir

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

func TestFlushingTheLargestLogsLimitsWhatRecoveryRewrites(t *testing.T) {
	for limit, want := range map[int64][]string{20 << 20: {"a-0", "a-1", "a-2"}, 8 << 20: {"a-0", "a-2"}, 0: {"a-2"}} {
		disk := stoppedDisk(t, 3)
		m := openManager(t, testOptions(disk, &byHand{}, "/data"))
		for i, megabytes := range []int{5, 6, 1} {
			log, err := m.Log(kafka.TopicPartition{Topic: "a", Partition: int32(i)})
			must.Succeed(t, err)
			for range megabytes {
				appendIn(t, log, strings.Repeat("x", 1_000_000), 0)
			}
		}
		m.flushLargest(m.dirs[0], limit)
		m.eachOnline(m.advanceRecoveryPoints)

		var mu sync.Mutex
		var rewritten []string
		random := rand.New(rand.NewPCG(1, 1))
		killed := faultfs.Wrap(disk.CrashClone(random, 1), faultfs.Func(func(op faultfs.Op, name string) error {
			mu.Lock()
			defer mu.Unlock()
			if op == faultfs.WriteAt && filepath.Base(name) == firstSegment {
				rewritten = append(rewritten, filepath.Base(filepath.Dir(name)))
			}
			return nil
		}))
		openManager(t, testOptions(killed, &byHand{}, "/data"))
		slices.Sort(rewritten)
		if got := slices.Compact(rewritten); !slices.Equal(got, want) {
			t.Errorf("limit %d: recovery rewrites %v, want %v", limit, got, want)
		}
	}
}
