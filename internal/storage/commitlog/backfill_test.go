package commitlog

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// withoutSegments returns a stopped replica that has lost its leader epochs and the files of some segments.
func withoutSegments(t *testing.T, bases ...int64) *replicaLog {
	r := stoppedReplica(t)
	for name := range files(t, r.mem, testDir) {
		if base, _, ok := layout.ParseFile(name); ok && slices.Contains(bases, base) || name == checkpoint.LeaderEpochFile {
			must.Succeed(t, r.mem.Remove(testDir+"/"+name))
		}
	}
	return r.clone(t)
}

func TestBackfillIsDurable(t *testing.T) {
	r := withoutSegments(t, 0, 4)
	must.Succeed(t, r.mem.Remove(testDir+"/"+layout.ManifestFile))
	r.opened().configure(func(c *Config) { c.SegmentBytes = 300 })
	whole := newReplica(t, 15).state()
	for _, crashed := range r.crashesDuring(func() { must.Succeed(t, r.backfill(15)) }) {
		if !crashed.opened().log.MayLackRecords() {
			crashed.wantState(whole)
		}
	}
	r.wantState(whole)
	r.wantDurable("index")
	r.wantDurableEpochs("0\n5\n0 0\n1 3\n2 6\n3 9\n4 12\n")
}

func TestOpenFailsIfAHoleCannotBeMarked(t *testing.T) {
	r := withoutSegments(t, 4)
	r.inject = func(op faultfs.Op, name string) error {
		if op == faultfs.Rename && strings.Contains(name, layout.HoleMarkerName(4)) {
			return syscall.EIO
		}
		return nil
	}
	if err := r.open(); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want the I/O error", err)
	}
}

// crashesDuring returns what a process crash or a power loss can leave before each change to a file.
func (r *replicaLog) crashesDuring(action func()) (crashed []*replicaLog) {
	var mu sync.Mutex // a flush syncs its files in parallel
	r.inject = func(op faultfs.Op, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		for _, keep := range []float64{0, 0.5, 1} {
			if op.Mutates() && op != faultfs.Open {
				crashed = append(crashed, r.afterPowerLoss(uint64(len(crashed)), keep))
			}
		}
		return nil
	}
	action()
	r.inject = nil
	return crashed
}
