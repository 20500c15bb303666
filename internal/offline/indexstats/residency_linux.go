package indexstats

import (
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"tidemark/internal/storage/disk/filecache"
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

// resident calls visit with the [filecache.Residency] of each chunk of a file.
func resident(fd uintptr, size int64, visit func(pages []byte)) error {
	for pos := int64(0); pos < size; pos += mapChunk {
		pages, err := filecache.Residency(fd, pos, min(mapChunk, size-pos))
		if err != nil {
			return err
		}
		visit(pages)
	}
	return nil
}

const sampledPages = 32

// sampleResident samples evenly spaced pages and returns the fraction that is resident, or -1 on failure.
func sampleResident(fd uintptr, size int64) float64 {
	if size <= 0 {
		return -1
	}
	pages := (size + pageSize - 1) / pageSize
	n, found := min(pages, sampledPages), 0
	for i := range n {
		page := (2*i + 1) * pages / (2 * n)
		cached, err := filecache.Residency(fd, page*pageSize, 1)
		if err != nil {
			return -1
		}
		found += int(cached[0])
	}
	return float64(found) / float64(n)
}
