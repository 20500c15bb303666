package filecache

import (
	"errors"

	"tidemark/vfs"
)

// WillNeed starts to read n bytes at pos into the page cache, and does not wait for them. Where that is not possible,
// it returns errors.ErrUnsupported. A simulated file can take the advice through a method of the same name.
func WillNeed(f vfs.File, pos, n int64) error {
	if n <= 0 {
		return nil // the system call would read the rest of the file
	}
	if staysCold(f) {
		return errors.ErrUnsupported
	}
	if fd, ok := f.Fd(); ok {
		return willNeed(fd, pos, n)
	}
	if simulated, ok := f.(interface{ WillNeed(pos, n int64) error }); ok {
		return simulated.WillNeed(pos, n)
	}
	return errors.ErrUnsupported
}
