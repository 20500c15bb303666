package rawlog

import (
	"errors"

	"golang.org/x/sys/unix"

	"tidemark/vfs"
)

// DataEnd returns the position of the hole at the end of a preallocated file, without reading it. It returns size if
// there is none, or if the file system cannot tell. If there is one, it disables read-ahead for f, which would fill the
// page cache with zeros.
func DataEnd(f vfs.File, size int64) (end int64) {
	fd, ok := f.Fd()
	for ok && end < size {
		data, err := unix.Seek(int(fd), end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			DisableReadAhead(f)
			return end
		}
		if err == nil {
			end, err = unix.Seek(int(fd), data, unix.SEEK_HOLE)
		}
		ok = err == nil && end > data
	}
	return size
}

// DisableReadAhead makes reads through f load only the pages that they ask for.
func DisableReadAhead(f vfs.File) {
	if fd, ok := f.Fd(); ok {
		_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM) // only a hint
	}
}
