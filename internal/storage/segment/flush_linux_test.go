package segment

import (
	"errors"
	"io/fs"
	"syscall"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/vfs"
)

// failingPages opens files whose descriptor the kernel rejects, while their Sync succeeds. A real disk behaves like
// that after a write error, which the kernel reports only once.
type failingPages struct{ vfs.FS }

type badDescriptor struct{ vfs.File }

func (badDescriptor) Fd() (uintptr, bool) { return 1 << 30, true }

func (f failingPages) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return badDescriptor{file}, nil
}

func TestFailedWriteOutFailsEveryLaterFlush(t *testing.T) {
	s := unsealed(t, 1)
	s.env.Files = filecache.New(failingPages{s.env.Files.FS()}, 8)
	flushAt := func(size int64) error {
		s.size.Store(size)
		s.flush.dirty.Store(true)
		return s.Flush()
	}
	for _, size := range []int64{vfs.ManyPagesBytes - 1, 2*vfs.ManyPagesBytes - 2} {
		if err := flushAt(size); err != nil {
			t.Fatalf("a small flush at %d bytes used the descriptor: %v", size, err)
		}
	}
	for range 2 {
		if err := flushAt(4 * vfs.ManyPagesBytes); !errors.Is(err, syscall.EBADF) {
			t.Errorf("got %v, want the error of the write-out", err)
		}
	}
}
