package filecache

import "golang.org/x/sys/unix"

func willNeed(fd uintptr, pos, n int64) error {
	return unix.Fadvise(int(fd), pos, n, unix.FADV_WILLNEED)
}
