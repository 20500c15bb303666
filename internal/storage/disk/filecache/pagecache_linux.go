package filecache

import (
	"bytes"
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
	pages := make([]byte, (pos+n-start+pageSize-1)/pageSize)
	if len(pages) == 0 || allCached(fd, start, len(pages)) {
		return bytes.Repeat([]byte{1}, len(pages)), nil
	}
	mapping, err := unix.Mmap(int(fd), start, int(pos+n-start), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	defer func() { _ = unix.Munmap(mapping) }() // it fails only for an invalid range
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

// allCached asks cachestat(2), which costs far less than a mapping. It returns false where that call does not work.
func allCached(fd uintptr, start int64, pages int) bool {
	var out unix.Cachestat_t
	in := unix.CachestatRange{Off: uint64(start), Len: uint64(pages) * uint64(pageSize)}
	return unix.Cachestat(uint(fd), &in, &out, 0) == nil && out.Cache == uint64(pages)
}
