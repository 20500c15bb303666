package vfs

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Overlay returns a copy-on-write file system on top of base. It keeps every change in memory, so base is never
// modified. It reads on demand, so changing the end of a large file costs only the changed pages. Directories in base
// cannot be renamed. Lock succeeds if the lock is free in base, but does not acquire it there.
//
// Use it to read a directory that must stay untouched with code that would otherwise repair it.
func Overlay(base FS) FS { return &overlay{base: base, dirs: make(map[string]overlayDir)} }

type overlay struct {
	base FS

	mu   sync.Mutex
	dirs map[string]overlayDir // by path
}

// overlayDir holds the changed entries of a directory. A nil node marks a removed entry.
type overlayDir map[string]*overlayNode

// overlayPage is the unit in which changed bytes are kept.
const overlayPage = 4096

// overlayNode is a file that was changed, created or renamed.
type overlayNode struct {
	mu        sync.Mutex
	basePath  string // path of the backing file in overlay.base, or "" if there is none
	baseBytes int64  // length of the backing file's prefix that is still visible
	size      int64
	pages     map[int64][]byte // modified pages, by page number
	modified  time.Time
	dir       bool
	opened    int  // number of open handles; guarded by overlay.mu
	kept      bool // the file was modified or renamed; guarded by mu
}

// IsOverlay reports whether fsys keeps its changes in memory, like the result of [Overlay].
func IsOverlay(fsys FS) bool {
	_, ok := asOverlay(fsys)
	return ok
}

// asOverlay also unwraps a file system from [Patient].
func asOverlay(fsys FS) (*overlay, bool) {
	for p, ok := fsys.(*retryFS); ok; p, ok = fsys.(*retryFS) {
		fsys = p.FS
	}
	o, ok := fsys.(*overlay)
	return o, ok
}

// lookup returns the node of a name. changed is false if base has the current state. If it is true and n is nil, the
// name was removed.
func (o *overlay) lookup(name string) (n *overlayNode, changed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.node(name)
}

// node is lookup with mu held.
func (o *overlay) node(name string) (n *overlayNode, changed bool) {
	if len(o.dirs) == 0 {
		return nil, false
	}
	name = filepath.Clean(name)
	n, changed = o.dirs[filepath.Dir(name)][filepath.Base(name)]
	return n, changed
}

func (o *overlay) set(name string, n *overlayNode) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.setLocked(name, n)
}

func (o *overlay) setLocked(name string, n *overlayNode) {
	name = filepath.Clean(name)
	dir := o.dirs[filepath.Dir(name)]
	if dir == nil {
		dir = make(overlayDir)
		o.dirs[filepath.Dir(name)] = dir
	}
	dir[filepath.Base(name)] = n
}

func notExist(op, name string) error { return &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist} }

// Open opens a file for reading.
func (o *overlay) Open(name string) (File, error) { return o.OpenFile(name, os.O_RDONLY, 0) }

// OpenFile opens a file; what is written to it stays in memory.
func (o *overlay) OpenFile(name string, flag int, _ fs.FileMode) (File, error) {
	n, changed := o.lookup(name)
	writable := flag&(os.O_WRONLY|os.O_RDWR) != 0
	if !changed && !writable {
		return o.base.Open(name)
	}
	if n == nil {
		var err error
		if n, err = o.adopt(name, changed, flag); err != nil {
			return nil, err
		}
		n = o.useNew(name, n)
	} else if flag&os.O_CREATE != 0 && flag&os.O_EXCL != 0 {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrExist}
	} else {
		o.use(n)
	}
	f := &overlayFile{overlay: o, name: name, node: n}
	if n.basePath != "" {
		base, err := o.base.Open(n.basePath)
		if err != nil {
			o.unuse(name, n)
			return nil, err
		}
		f.base = base
	}
	if flag&os.O_TRUNC != 0 {
		if err := f.Truncate(0); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// readPart delegates to base for an unchanged file.
func (o *overlay) readPart(name string, p []byte, pos int64) (n int, err error) {
	if _, changed := o.lookup(name); !changed {
		return ReadPart(o.base, name, p, pos)
	}
	return openAndReadPart(o, name, p, pos)
}

// use increments the node's count of open handles.
func (o *overlay) use(n *overlayNode) {
	o.mu.Lock()
	defer o.mu.Unlock()
	n.opened++
}

// useNew registers n under name and counts it as open. If another goroutine registered a node first, it uses that node.
func (o *overlay) useNew(name string, n *overlayNode) *overlayNode {
	o.mu.Lock()
	defer o.mu.Unlock()
	if existing, _ := o.node(name); existing != nil {
		n = existing
	} else {
		o.setLocked(name, n)
	}
	n.opened++
	return n
}

// unuse records that a file was closed. It drops the node of a file that was only read.
func (o *overlay) unuse(name string, n *overlayNode) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n.opened--; n.opened > 0 {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if existing, _ := o.node(name); existing == n && !n.kept {
		o.forgetLocked(name)
	}
}

// Forget discards an overlay's copy of a file that was created or changed in place, so that the underlying file system
// is visible again. It does not undo renames and removals. It reports whether it discarded anything, which is never the
// case for other file systems. The file must not be open.
func Forget(fsys FS, name string) bool {
	o, ok := asOverlay(fsys)
	if !ok {
		return false
	}
	name = filepath.Clean(name)
	o.mu.Lock()
	defer o.mu.Unlock()
	n, _ := o.node(name)
	if n == nil || n.dir || n.basePath != "" && n.basePath != name {
		return false
	}
	o.forgetLocked(name)
	return true
}

func (o *overlay) forgetLocked(name string) {
	dir := filepath.Dir(filepath.Clean(name))
	delete(o.dirs[dir], filepath.Base(name))
	if len(o.dirs[dir]) == 0 {
		delete(o.dirs, dir)
	}
}

// readEnd delegates to base for an unchanged file.
func (o *overlay) readEnd(name string, p []byte) (end []byte, size int64, err error) {
	if _, changed := o.lookup(name); !changed {
		return ReadEnd(o.base, name, p)
	}
	return openAndReadEnd(o, name, p)
}

// adopt creates the node for a file in base or for a new file.
func (o *overlay) adopt(name string, removed bool, flag int) (*overlayNode, error) {
	if !removed {
		info, err := o.base.Stat(name)
		if err == nil && flag&os.O_CREATE != 0 && flag&os.O_EXCL != 0 {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrExist}
		}
		if err == nil {
			size := info.Size()
			return &overlayNode{basePath: filepath.Clean(name), baseBytes: size, size: size, modified: info.ModTime()}, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	if flag&os.O_CREATE == 0 {
		return nil, notExist("open", name)
	}
	return &overlayNode{kept: true}, nil
}

// ReadDir lists a directory.
func (o *overlay) ReadDir(name string) ([]fs.DirEntry, error) {
	listed, err := o.base.ReadDir(name)
	dir := filepath.Clean(name)
	o.mu.Lock()
	defer o.mu.Unlock()
	if own, _ := o.node(dir); err != nil && (own == nil || !own.dir) {
		return nil, err
	}
	if len(o.dirs[dir]) == 0 {
		return listed, nil
	}
	listed = slices.DeleteFunc(slices.Clone(listed), func(e fs.DirEntry) bool {
		_, changed := o.dirs[dir][e.Name()]
		return changed
	})
	for base, n := range o.dirs[dir] {
		if n != nil && base != "." {
			listed = append(listed, fs.FileInfoToDirEntry(n.info(base)))
		}
	}
	slices.SortFunc(listed, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return listed, nil
}

// eachEntry delegates to base for an unchanged directory.
func (o *overlay) eachEntry(name string, fn func(fs.DirEntry) error) error {
	o.mu.Lock()
	changed := len(o.dirs[filepath.Clean(name)]) > 0
	o.mu.Unlock()
	if !changed {
		if _, changed = o.lookup(name); !changed {
			return EachEntry(o.base, name, fn)
		}
	}
	entries, err := o.ReadDir(name)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = fn(entries[i])
	}
	return err
}

// Stat describes a file or directory.
func (o *overlay) Stat(name string) (fs.FileInfo, error) {
	n, changed := o.lookup(name)
	switch {
	case !changed:
		return o.base.Stat(name)
	case n == nil:
		return nil, notExist("stat", name)
	}
	return n.info(filepath.Base(name)), nil
}

// MkdirAll creates a directory and its missing parents.
func (o *overlay) MkdirAll(name string, _ fs.FileMode) error {
	for dir := filepath.Clean(name); ; dir = filepath.Dir(dir) {
		if _, err := o.Stat(dir); err == nil {
			return nil
		}
		o.set(dir, &overlayNode{dir: true, kept: true})
		if dir == filepath.Dir(dir) {
			return nil
		}
	}
}

// Remove removes a file or an empty directory.
func (o *overlay) Remove(name string) error {
	if _, err := o.Stat(name); err != nil {
		return err
	}
	o.set(name, nil)
	return nil
}

// RemoveAll removes a file, or a directory with its contents.
func (o *overlay) RemoveAll(name string) error {
	info, err := o.Stat(name)
	if err != nil {
		return nil
	}
	if info.IsDir() {
		entries, err := o.ReadDir(name)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := o.RemoveAll(filepath.Join(name, e.Name())); err != nil {
				return err
			}
		}
	}
	return o.Remove(name)
}

// Rename moves a file, replacing a file of the new name.
func (o *overlay) Rename(oldName, newName string) error {
	n, changed := o.lookup(oldName)
	if n == nil {
		if info, err := o.Stat(oldName); err == nil && info.IsDir() {
			return &fs.PathError{Op: "rename", Path: oldName, Err: errors.ErrUnsupported}
		}
		var err error
		if n, err = o.adopt(oldName, changed, os.O_RDWR); err != nil {
			return err
		}
	}
	n.mu.Lock()
	n.kept = true
	n.mu.Unlock()
	o.set(newName, n)
	o.set(oldName, nil)
	if n.dir {
		o.moveDir(filepath.Clean(oldName), filepath.Clean(newName))
	}
	return nil
}

// moveDir moves the contents of a directory that was created in the overlay.
func (o *overlay) moveDir(from, to string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	inside := from + string(filepath.Separator)
	for path, content := range maps.Clone(o.dirs) {
		if path == from || strings.HasPrefix(path, inside) {
			o.dirs[to+path[len(from):]] = content
			delete(o.dirs, path)
		}
	}
}

// SyncDir does nothing: there is no disk.
func (o *overlay) SyncDir(string) error { return nil }

// Chtimes sets the time of modification.
func (o *overlay) Chtimes(name string, mtime time.Time) error {
	f, err := o.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	n := f.(*overlayFile).node
	n.mu.Lock()
	n.modified = mtime
	n.kept = true
	n.mu.Unlock()
	return f.Close()
}

// Lock fails if the lock is held in base. It does not take the lock.
func (o *overlay) Lock(name string) (io.Closer, error) {
	held, err := Locked(o.base, name)
	if err != nil {
		return nil, err
	}
	if held != nil {
		return nil, held
	}
	return io.NopCloser(nil), nil
}

// Locked delegates to base.
func (o *overlay) Locked(name string) (*LockedError, error) { return Locked(o.base, name) }

func (n *overlayNode) info(name string) fs.FileInfo {
	n.mu.Lock()
	defer n.mu.Unlock()
	return overlayInfo{name: name, size: n.size, modified: n.modified, dir: n.dir}
}

type overlayInfo struct {
	name     string
	size     int64
	modified time.Time
	dir      bool
}

func (i overlayInfo) Name() string       { return i.name }
func (i overlayInfo) Size() int64        { return i.size }
func (i overlayInfo) ModTime() time.Time { return i.modified }
func (i overlayInfo) IsDir() bool        { return i.dir }
func (i overlayInfo) Sys() any           { return nil }
func (i overlayInfo) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o755
	}
	return 0o644
}
