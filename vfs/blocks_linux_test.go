package vfs

import (
	"math"
	"testing"

	"golang.org/x/sys/unix"
)

// TestDiskSizes takes what file systems report: virtiofs of a disk of 25 GiB, ext4, one that leaves f_frsize out, and
// one without a bound.
func TestDiskSizes(t *testing.T) {
	for _, c := range []struct {
		name  string
		stat  unix.Statfs_t
		bytes int64
	}{
		{"virtiofs", unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 6_553_600}, 26_843_545_600},
		{"ext4", unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: 1000}, 4_096_000},
		{"no f_frsize", unix.Statfs_t{Bsize: 512, Blocks: 10}, 5120},
		{"no bound", unix.Statfs_t{Bsize: 4096, Frsize: 4096, Blocks: math.MaxUint64}, math.MaxInt64},
	} {
		if got := spaceOf(c.stat.Blocks, blockBytes(&c.stat)); got != c.bytes {
			t.Errorf("%s: %d bytes, want %d", c.name, got, c.bytes)
		}
	}
}
