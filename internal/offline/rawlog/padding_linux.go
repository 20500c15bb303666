package rawlog

import (
	"golang.org/x/sys/unix"

	"tidemark/vfs"
)

// DisableReadAhead makes reads through f load only the pages that they ask for.
func DisableReadAhead(f vfs.File) {
	if fd, ok := f.Fd(); ok {
		_ = unix.Fadvise(int(fd), 0, 0, unix.FADV_RANDOM) // only a hint
	}
}
