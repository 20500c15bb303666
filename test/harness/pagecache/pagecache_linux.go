package pagecache

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// DiskDir creates a directory whose files can be evicted. The temporary directory may be on tmpfs, or on an overlay of
// it, where files never get cold.
func DiskDir(t *testing.T) string {
	t.Helper()
	for _, parent := range []string{os.TempDir(), must.Value(os.Getwd()), "/var/tmp"} {
		dir, err := os.MkdirTemp(parent, "cold-*.test")
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		if canEvict(t, dir) {
			return dir
		}
	}
	t.Fatal("no directory on a disk can be written: set TMPDIR to one")
	return ""
}

// canEvict reports whether a file in dir loses any pages. The kernel may keep a few that are in use.
func canEvict(t *testing.T, dir string) bool {
	t.Helper()
	const pages = 256
	size := pages * os.Getpagesize()
	f := must.Value(os.CreateTemp(dir, ""))
	defer f.Close()
	must.Value(f.Write(make([]byte, size)))
	must.Succeed(t, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), os.Remove(f.Name()))
	return Count(t, f.Fd(), size) < pages
}

// Drop makes a file of n bytes cold.
func Drop(t *testing.T, f vfs.File, n int) {
	t.Helper()
	fd, _ := f.Fd()
	if err := unix.Fsync(int(fd)); err != nil {
		t.Fatal(err)
	}
	// The kernel keeps pages that are in use, so repeat until all are gone.
	for end := time.Now().Add(time.Minute); ; {
		if time.Now().After(end) {
			t.Fatal("the kernel keeps the pages of the file")
		}
		if err := unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED); err != nil {
			t.Fatal(err)
		}
		if Count(t, fd, n) == 0 {
			return
		}
	}
}

// Evict makes the files that match a pattern cold, except for the pages that a running program is using.
func Evict(t *testing.T, pattern string) {
	t.Helper()
	for _, path := range must.Value(filepath.Glob(pattern)) {
		f, err := os.Open(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		must.Succeed(t, err)
		must.Succeed(t, f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	}
}

// Count counts the pages of a file of n bytes that are in memory, in a way that every kernel knows.
func Count(t *testing.T, fd uintptr, n int) int {
	t.Helper()
	data, err := unix.Mmap(int(fd), 0, n, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	pages := make([]byte, (n+os.Getpagesize()-1)/os.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&data[0])), uintptr(n),
		uintptr(unsafe.Pointer(&pages[0])))
	if err := unix.Munmap(data); err != nil {
		t.Fatal(err)
	}
	if errno != 0 {
		t.Fatal(errno)
	}
	cached := 0
	for _, p := range pages {
		cached += int(p & 1)
	}
	return cached
}
