package commitlog

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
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
	must.Succeed(t, r.log.BeginBackfill(0))
	// The hole marker covers only the first segment, so the later one must be durable before that appears.
	r.once(faultfs.Rename, "00.log"+segment.TemporarySuffix, func() {
		if files(t, r.afterPowerLoss(1, 0).mem, testDir)[layout.FileName(4, layout.Log)] == "" {
			t.Error("a power loss can leave a hole without a marker")
		}
	})
	for offset := range int64(8) {
		if done, err := r.log.Backfill(leaderBatch(t, offset), 99, 15); err != nil || done != (offset == 7) {
			t.Fatalf("offset %d: done %t, error %v", offset, done, err)
		}
	}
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
