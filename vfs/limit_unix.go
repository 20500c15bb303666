//go:build unix

package vfs

import (
	"math"

	"golang.org/x/sys/unix"
)

// Descriptors returns how many files this process may have open. This is the soft limit, which Go raises to the hard
// limit at startup.
func Descriptors() int {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil || l.Cur > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(l.Cur)
}
