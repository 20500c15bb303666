package filecache

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

func willNeed(fd uintptr, pos, n int64) error {
	return unix.Fadvise(int(fd), pos, n, unix.FADV_WILLNEED)
}

func dontNeed(fd uintptr, pos, n int64) {
	_ = unix.Fadvise(int(fd), pos, n, unix.FADV_DONTNEED) // the pages then stay until the kernel needs the memory
}

func disableReadAhead(fd uintptr) {
	_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM) // only a hint
}

// Residency returns one byte for each page that overlaps n bytes at pos: 1 if it is in the page cache, or else 0. It
// does not read the file. Linux reports every page as cached unless the caller owns the file or may write to it.
func Residency(fd uintptr, pos, n int64) ([]byte, error) {
	start := pos - pos%pageSize
	mapping, err := unix.Mmap(int(fd), start, int(pos+n-start), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	defer func() { _ = unix.Munmap(mapping) }() // it fails only for an invalid range
	pages := make([]byte, (int64(len(mapping))+pageSize-1)/pageSize)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapping[0])), uintptr(len(mapping)),
		uintptr(unsafe.Pointer(&pages[0])))
	if errno != 0 {
		return nil, os.NewSyscallError("mincore", errno)
	}
	for i := range pages {
		pages[i] &= 1 // the other bits are reserved
	}
	return pages, nil
}
