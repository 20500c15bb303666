package vfs

import "golang.org/x/sys/unix"

// blockBytes is the unit of the counts in s. That is f_frsize: f_bsize is the size to transfer at a time, which is 256
// times as large on virtiofs. A file system that leaves f_frsize 0 has one size for both.
func blockBytes(s *unix.Statfs_t) int64 {
	if s.Frsize > 0 {
		return s.Frsize
	}
	return s.Bsize
}
