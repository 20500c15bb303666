package indexstats

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"tidemark/vfs"
)

var pageSize = int64(os.Getpagesize())

// mapChunk limits how much of a file is mapped at a time. Mapping does not read the file.
const mapChunk = 1 << 30

// whyResidencyUnknown returns why mincore cannot be used for a file, or "". Since Linux 5.2, mincore reports every page
// as resident unless the caller owns the file or may write to it.
func whyResidencyUnknown(name string, info fs.FileInfo) string {
	if os.Geteuid() == 0 {
		return ""
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && int(stat.Uid) == os.Geteuid() {
		return ""
	}
	if unix.Access(name, unix.W_OK) == nil {
		return ""
	}
	return "the kernel reports this only to the file's owner and to users who may write to it"
}

// resident runs mincore on a file in chunks, and calls visit with each result, which has one byte per page.
func resident(fd uintptr, size int64, visit func(pages []byte)) error {
	vec := make([]byte, (min(mapChunk, size)+pageSize-1)/pageSize)
	for pos := int64(0); pos < size; pos += mapChunk {
		n := min(mapChunk, size-pos)
		data, err := unix.Mmap(int(fd), pos, int(n), unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			return fmt.Errorf("map: %w", err)
		}
		part := vec[:(n+pageSize-1)/pageSize]
		err = mincore(data, part)
		if unmapErr := unix.Munmap(data); err == nil {
			err = unmapErr
		}
		if err != nil {
			return fmt.Errorf("mincore: %w", err)
		}
		visit(part)
	}
	return nil
}

// mincore asks which pages of a mapping are resident; vec has a byte for each.
func mincore(data, vec []byte) error {
	_, _, errno := syscall.Syscall(syscall.SYS_MINCORE, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)),
		uintptr(unsafe.Pointer(&vec[0])))
	if errno != 0 {
		return errno
	}
	return nil
}

const sampledPages = 32

// sampleResident samples evenly spaced pages and returns the fraction that is resident, or -1 on failure.
func sampleResident(fd uintptr, size int64) float64 {
	data, err := unix.Mmap(int(fd), 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return -1
	}
	defer func() { _ = unix.Munmap(data) }()
	pages := (size + pageSize - 1) / pageSize
	n, found, vec := min(pages, sampledPages), 0, make([]byte, 1)
	for i := range n {
		page := (2*i + 1) * pages / (2 * n)
		if mincore(data[page*pageSize:][:1], vec) != nil {
			return -1
		}
		found += int(vec[0] & 1)
	}
	return float64(found) / float64(n)
}

// preserveResidency returns a function that evicts those pages in the first size bytes of a file that are not cached
// now. Without it, a measurement would find the pages that it has read itself.
func preserveResidency(f vfs.File, size int64) (restore func()) {
	var before []byte
	fd, ok := f.Fd()
	if !ok || resident(fd, size, func(pages []byte) { before = append(before, pages...) }) != nil {
		return func() {}
	}
	return func() {
		from := int64(0)
		for i, page := range append(before, 1) {
			if pos := int64(i) * pageSize; page&1 != 0 {
				if from < pos {
					_ = unix.Fadvise(int(fd), from, pos-from, unix.FADV_DONTNEED) // only a hint
				}
				from = pos + pageSize
			}
		}
	}
}
