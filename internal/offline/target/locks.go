package target

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/offline/fileowner"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Lock prevents brokers from using a log directory.
type Lock struct {
	held    io.Closer
	fs      vfs.FS
	name    string
	created bool // the lock file did not exist before
}

// TakeLock locks a log directory, and rejects a backup. If a broker uses it, the error wraps [vfs.ErrLocked].
func TakeLock(fsys vfs.FS, dir string) (*Lock, error) {
	if err := logdir.RejectBackup(fsys, dir); err != nil {
		return nil, err
	}
	name := filepath.Join(dir, layout.LockFile)
	_, statErr := fsys.Stat(name)
	held, err := fsys.Lock(name)
	if err != nil {
		return nil, err
	}
	return &Lock{held: held, fs: fsys, name: name, created: errors.Is(statErr, fs.ErrNotExist)}, nil
}

// Release unlocks the directory. If the tool changed nothing else, it also removes a lock file that it created.
func (l *Lock) Release(unchanged bool) {
	if l.created && unchanged {
		_ = l.fs.Remove(l.name) // a leftover lock file is harmless
	}
	_ = l.held.Close() // nothing was written to it
}

// LockHolder reports whether a process holds the lock of a log directory, which may be "". pid is 0 if it is unknown.
func LockHolder(fsys vfs.FS, logDir string) (held bool, pid int, err error) {
	if logDir == "" {
		return false, 0, nil
	}
	l, err := vfs.Locked(fsys, filepath.Join(logDir, layout.LockFile))
	if err != nil || l == nil {
		return false, 0, err
	}
	return true, l.PID, nil
}

// DirsToLock returns the log directories whose brokers may write to the targets, without duplicates. If a partition
// directory was given through a symbolic link, this includes the log directory that really contains it. It also
// includes log directories that link to a target, but those can be found only while their broker is running.
func DirsToLock(fsys vfs.FS, targets []Target) (dirs []string) {
	seen, realDirs := map[string]bool{}, map[string]bool{}
	isNew := func(dir string) bool {
		key := realPath(dir)
		known := seen[key]
		seen[key] = true
		return !known
	}
	for _, t := range targets {
		if t.LogDir != "" && isNew(t.LogDir) {
			dirs = append(dirs, t.LogDir)
		}
	}
	for _, t := range targets {
		realDir := realPath(t.Dir)
		realDirs[realDir] = true
		if isNew(filepath.Dir(realDir)) {
			if dir := filepath.Dir(realDir); logdir.IsBackup(fsys, dir) || len(LogDirs(fsys, []string{dir})) > 0 {
				dirs = append(dirs, dir)
			}
		}
	}
	for _, dir := range lockedDirs(fsys) {
		entries, _ := fsys.ReadDir(dir) // a broker in a container may have a path that does not exist here
		if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
			return e.Type()&fs.ModeSymlink != 0 && realDirs[realPath(filepath.Join(dir, e.Name()))]
		}) && isNew(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// lockedDirs returns the log directories of running brokers. It can miss some: it needs Linux, and sees only the
// processes that this user may inspect.
func lockedDirs(fsys vfs.FS) (dirs []string) {
	if cold, ok := fsys.(filecache.ColdFS); ok {
		fsys = cold.FS
	}
	if _, wrapped := fsys.(*fileowner.FS); !wrapped && fsys != vfs.OS() {
		return nil
	}
	f, err := fsys.Open("/proc/locks")
	if err != nil {
		return nil
	}
	defer f.Close()
	table := make([]byte, 1<<20) // the file reports no size
	n, _ := f.ReadAt(table, 0)   // ends with io.EOF
	seen := map[string]bool{}
	for line := range strings.Lines(string(table[:n])) {
		field := strings.Fields(line) // number, class, mode, type, process, file, range
		if len(field) < 5 || field[1] != "POSIX" || field[3] != "WRITE" || seen[field[4]] {
			continue
		}
		seen[field[4]] = true
		fds := "/proc/" + field[4] + "/fd/"
		open, _ := fsys.ReadDir(fds) // the process may have ended, or belong to another user
		for _, fd := range open {
			if path, err := os.Readlink(fds + fd.Name()); err == nil && filepath.Base(path) == layout.LockFile {
				dirs = append(dirs, filepath.Dir(path))
			}
		}
	}
	return dirs
}

// Detached reports whether a partition directory is neither in a broker's log directory nor was reached through one. It
// may be a copy, or be linked from an unknown log directory. A lock file does not identify a log directory, because
// tools leave one too.
func (t Target) Detached(fsys vfs.FS) bool {
	for _, dir := range []string{t.LogDir, filepath.Dir(realPath(t.Dir))} {
		for _, name := range []string{layout.MetaPropertiesFile, layout.RecoveryPointFile} {
			if _, err := fsys.Stat(filepath.Join(dir, name)); dir != "" && err == nil {
				return false
			}
		}
	}
	return true
}

// realPath returns the absolute path, with symbolic links resolved if possible.
func realPath(path string) string {
	if resolved, err := filepath.EvalSymlinks(Absolute(path)); err == nil {
		return resolved
	}
	return Absolute(path)
}
