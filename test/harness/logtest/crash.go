package logtest

import (
	"math/rand/v2"

	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// CrashesBefore calls work, and returns the disks that crashes before each of its operations of one kind would leave.
// Each share is the part of the unsynced changes that a crash keeps.
func CrashesBefore(kind faultfs.Op, disk *vfs.Mem, shares []float64, work func(vfs.FS)) (crashed []*vfs.Mem) {
	rng := rand.New(rand.NewPCG(1, 1))
	work(faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, _ string) error {
		if op == kind {
			for _, share := range shares {
				crashed = append(crashed, disk.CrashClone(rng, share))
			}
		}
		return nil
	})))
	return crashed
}
