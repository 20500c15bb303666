package vfs

import "golang.org/x/sys/unix"

func startWriting(fd int, pos, length int64) error {
	return unix.SyncFileRange(fd, pos, length, unix.SYNC_FILE_RANGE_WRITE)
}

func awaitWriting(fd int, pos, length int64) error {
	return unix.SyncFileRange(fd, pos, length, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
}

func dropPages(fd int, pos, length int64) error {
	return unix.Fadvise(fd, pos, length, unix.FADV_DONTNEED)
}
