package tiering

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestMarkerIsInvalidatedDurablyOnAFullDisk(t *testing.T) {
	disk, full := vfs.NewMem(), false
	fsys := faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, _ string) error {
		if full && op == faultfs.WriteAt {
			return syscall.ENOSPC
		}
		return nil
	}))
	isValidOn := func(fsys vfs.FS) (*checkMarker, bool) {
		marker := new(checkMarker)
		marker.open(&Options{FS: fsys, Dir: "/", Clock: func() time.Time { return time.UnixMilli(1e12) }})
		return marker, marker.valid.Load()
	}
	marker, _ := isValidOn(fsys)
	for _, valid := range []bool{true, false} {
		full = !valid
		marker.valid.Store(valid)
		marker.save(map[string]int64{})
		if _, got := isValidOn(disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)); got != valid {
			t.Errorf("valid after a power loss: %t, want %t", got, valid)
		}
	}
}
