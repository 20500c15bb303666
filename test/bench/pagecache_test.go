//go:build linux && (oracle || long)

package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// dropFromCache takes a file's pages out of the page cache, except those that a process has mapped.
func dropFromCache(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	// Dirty pages would stay. Unlike a sync, this costs nothing if there are none.
	if err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT); err != nil {
		return err
	}
	return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

func dropFolder(dir string) error {
	files, err := os.ReadDir(dir)
	for _, f := range files {
		err = errors.Join(err, dropFromCache(filepath.Join(dir, f.Name())))
	}
	return err
}

// evict removes the files whose paths begin with a prefix from the page cache, including the pages that a broker has
// mapped. The prefix ends within the name of a partition directory. It is an error if any page remains.
func evict(pid int, prefix string) error {
	names, err := filepath.Glob(prefix + "*/*")
	if len(names) == 0 {
		return errors.Join(err, fmt.Errorf("no files match %s", prefix))
	}
	err = pageOut(pid, prefix)
	for _, name := range names {
		err = errors.Join(err, dropFromCache(name), checkUncached(name))
	}
	return err
}

func pageOut(pid int, prefix string) error {
	mappings, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return err
	}
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for line := range strings.Lines(string(mappings)) {
		if !strings.Contains(line, prefix) {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return err
		}
		region := unix.RemoteIovec{Base: start, Len: int(end - start)}
		if _, _, errno := unix.Syscall6(unix.SYS_PROCESS_MADVISE, uintptr(fd), uintptr(unsafe.Pointer(&region)), 1,
			unix.MADV_PAGEOUT, 0, 0); errno != 0 {
			return fmt.Errorf("page out %s: %w", strings.TrimSpace(line), errno)
		}
	}
	return nil
}

func checkUncached(name string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	var stat unix.Cachestat_t
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &stat, 0); err != nil || stat.Cache == 0 {
		return os.NewSyscallError("cachestat", err)
	}
	return fmt.Errorf("%d pages of %s are still cached", stat.Cache, name)
}

// syncAll writes out the file system of a directory, so that the disk is quiet afterwards.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}
