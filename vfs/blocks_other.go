//go:build unix && !linux

package vfs

import "golang.org/x/sys/unix"

// blockBytes is the unit of the counts in s. The size to transfer at a time has a field of its own here (f_iosize).
func blockBytes(s *unix.Statfs_t) int64 {
	return int64(s.Bsize) //nolint:unconvert // the type differs from system to system
}
