package backup

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func afterPowerLoss(mem *vfs.Mem, path string) Dir {
	return Dir{mem.CrashClone(rand.New(rand.NewPCG(1, 1)), 0), path}
}

func TestBackupInNewParentDirectoriesIsDurable(t *testing.T) {
	mem, path := vfs.NewMem(), "/new/parents/backup"
	must(upTo(1, 0, 10).on(Dir{mem, path}))
	wantPoints(t, afterPowerLoss(mem, path), []int{1})
}

func TestMarkOfADamagedCopyIsDurable(t *testing.T) {
	d, mem := inMemory(upTo(1, 0, 10))
	check(mem.FlipBit(segmentPath(0), batchBytes-2, 0))
	wantPoints(t, d, nil, 1)
	if !must(afterPowerLoss(mem, d.Path).exists(filepath.Join(filepath.Dir(segmentPath(0)), damagedFile))) {
		t.Error("a power loss removes the mark")
	}
}

// The next run builds on the point, and may remove what only older points need.
func TestWriterSyncsThePointOfAKilledRun(t *testing.T) {
	d, mem := inMemory(upTo(1, 0, 10))
	_, err := upTo(2, 0, 20).on(watched(d, func(op faultfs.Op, _ string) error {
		if _, err := mem.Stat(d.Manifest(2)); err == nil && op.Mutates() {
			return syscall.EROFS
		}
		return nil
	}))
	wantError(t, err, syscall.EROFS.Error())
	w := must(open(d, 3))
	if points := must(afterPowerLoss(mem, d.Path).Points()); !slices.Equal(points, []int{1, 2}) {
		t.Errorf("durable points %v, want 1 and 2", points)
	}
	check(w.Close())
}
