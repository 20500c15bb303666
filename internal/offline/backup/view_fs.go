package backup

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// viewFile is an entry of a directory in a [View].
type viewFile struct {
	name     string
	size     int64
	modified time.Time
	isDir    bool
	load     func() (content, error)
}

func (f *viewFile) Name() string       { return f.name }
func (f *viewFile) Size() int64        { return f.size }
func (f *viewFile) ModTime() time.Time { return f.modified }
func (f *viewFile) IsDir() bool        { return f.isDir }
func (f *viewFile) Sys() any           { return nil }

func (f *viewFile) Mode() fs.FileMode {
	if f.isDir {
		return fs.ModeDir | 0o700
	}
	return 0o600
}

// viewFiles is a directory.
type viewFiles map[string]*viewFile

func (d viewFiles) addContent(name string, c content, modified time.Time) {
	d[name] = &viewFile{name: name, size: c.size(), modified: modified, load: func() (content, error) { return c, nil }}
}

func (d viewFiles) add(name string, data []byte) {
	d.addContent(name, content{tail: data}, time.Time{})
}

// write adds the file that a function creates.
func (d viewFiles) write(name string, create func(fsys vfs.FS, name string) error) error {
	mem := vfs.NewMem()
	if err := create(mem, "/"+name); err != nil {
		return err
	}
	data, err := vfs.ReadFile(mem, "/"+name)
	d.add(name, data)
	return err
}

func (d viewFiles) list() (entries []fs.DirEntry) {
	for _, name := range slices.Sorted(maps.Keys(d)) {
		entries = append(entries, fs.FileInfoToDirEntry(d[name]))
	}
	return entries
}

type openViewFile struct {
	contentReader
	info viewFile
}

func (f *openViewFile) Stat() (fs.FileInfo, error)         { return &f.info, nil }
func (f *openViewFile) Sync() error                        { return nil }
func (f *openViewFile) Fd() (uintptr, bool)                { return 0, false }
func (f *openViewFile) Truncate(int64) error               { return readOnly(f.info.name) }
func (f *openViewFile) WriteAt([]byte, int64) (int, error) { return 0, readOnly(f.info.name) }

func readOnly(name string) error { return &fs.PathError{Op: "write", Path: name, Err: syscall.EROFS} }

func (v *View) absolute(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(v.workDir, name)
}

// find returns either a file of the view, or a path in the underlying file system.
func (v *View) find(name string) (_ *viewFile, path string, err error) {
	dir, base := filepath.Split(v.absolute(name))
	_, isPartition := layout.ParsePartitionDir(base)
	var files viewFiles
	switch p := v.Partition(dir); {
	case p != nil:
		if files, err = p.files(); files == nil {
			return nil, filepath.Join(p.Dir, base), err
		}
	case filepath.Clean(dir) == v.Root && (v.files[base] != nil || isPartition):
		files = v.files // hides the copies of version 1 that the point does not have
	default:
		return nil, name, nil
	}
	if files[base] == nil {
		return nil, "", &fs.PathError{Op: "open", Path: name, Err: syscall.ENOENT}
	}
	return files[base], "", nil
}

// Open opens a file for reading.
func (v *View) Open(name string) (vfs.File, error) {
	f, path, err := v.find(name)
	switch {
	case err != nil:
		return nil, err
	case f == nil:
		return v.FS.Open(path)
	case f.isDir:
		return &openViewFile{info: *f}, nil
	}
	c, err := f.load()
	if err != nil {
		return nil, err
	}
	r, err := c.open()
	if err != nil {
		return nil, err
	}
	return &openViewFile{r, viewFile{name: f.name, size: c.size(), modified: f.modified}}, nil
}

// OpenFile opens a file. Those of the partitions cannot be written.
func (v *View) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	switch {
	case flag == os.O_RDONLY:
		return v.Open(name)
	case v.Partition(filepath.Dir(name)) != nil:
		return nil, readOnly(name)
	}
	return v.FS.OpenFile(name, flag, perm)
}

// Stat describes a file or directory.
func (v *View) Stat(name string) (fs.FileInfo, error) {
	f, path, err := v.find(name)
	switch {
	case err != nil:
		return nil, err
	case f == nil:
		return v.FS.Stat(path)
	}
	return f, nil
}

// ReadDir lists a directory.
func (v *View) ReadDir(name string) ([]fs.DirEntry, error) {
	if v.absolute(name) == v.Root {
		return v.files.list(), nil
	}
	p := v.Partition(name)
	if p == nil {
		return v.FS.ReadDir(name)
	}
	files, err := p.files()
	if files == nil && err == nil {
		return v.FS.ReadDir(p.Dir)
	}
	return files.list(), err
}

// Locked reports whether a process holds a lock in the underlying file system.
func (v *View) Locked(name string) (*vfs.LockedError, error) { return vfs.Locked(v.FS, name) }
