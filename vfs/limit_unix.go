//go:build unix

package vfs

import (
	"math"

	"golang.org/x/sys/unix"
)

// Descriptors is how many files this process may have open: the soft limit, which Go raises to the hard one at the
// start.
func Descriptors() int {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil || l.Cur > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(l.Cur)
}
