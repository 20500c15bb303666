package recording

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tidemark/vfs"
)

// Directory is a copy of files that Kafka wrote, in a form that [Value] can record.
type Directory []File

// File is a regular file in a [Directory].
type File struct {
	Path    string // relative to the directory
	ModTime time.Time
	Size    int64
	Data    Bytes // without the trailing zeros, of which a preallocated index has megabytes
}

// ReadDirectory copies all files below dir.
func ReadDirectory(t testing.TB, dir string) Directory {
	t.Helper()
	var files Directory
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, ReadFile(t, dir, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// ReadFile copies one file, whose path is relative to dir.
func ReadFile(t testing.TB, dir, path string) File {
	t.Helper()
	data, readErr := os.ReadFile(filepath.Join(dir, path))
	info, statErr := os.Stat(filepath.Join(dir, path))
	if err := errors.Join(readErr, statErr); err != nil {
		t.Fatal(err)
	}
	return File{Path: path, ModTime: info.ModTime().UTC(), Size: int64(len(data)),
		Data: bytes.Clone(bytes.TrimRight(data, "\x00"))}
}

// Restore replaces the contents of dir with the files.
func (d Directory) Restore(t testing.TB, fsys vfs.FS, dir string) {
	t.Helper()
	if err := fsys.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, f := range d {
		if err := f.write(fsys, filepath.Join(dir, f.Path)); err != nil {
			t.Fatal(err)
		}
	}
}

func (f File) write(fsys vfs.FS, path string) error {
	if err := fsys.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := fsys.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = file.WriteAt(f.Data, 0)
	return errors.Join(err, file.Truncate(f.Size), file.Close(), fsys.Chtimes(path, f.ModTime))
}
