package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// ReadFile reads a whole file.
func ReadFile(fsys FS, name string) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	data, err := readAll(f)
	return data, errors.Join(err, f.Close())
}

// ReadSmallFile is [ReadFile] for a file that usually has a few hundred bytes at most. It needs half the system calls.
func ReadSmallFile(fsys FS, name string) ([]byte, error) {
	data, size, err := ReadEnd(fsys, name, make([]byte, smallFileBytes))
	if err == nil && size > int64(len(data)) || errors.Is(err, io.ErrUnexpectedEOF) { // the file is larger, or shrank
		return ReadFile(fsys, name)
	}
	return data, err
}

const smallFileBytes = 256

// ReadEnd reads the last len(p) bytes of a file into p, or the whole file if it is shorter, and returns the file's
// size. The result is consistent only if the file is not written meanwhile. If the file shrinks, the error is
// io.ErrUnexpectedEOF.
func ReadEnd(fsys FS, name string, p []byte) (end []byte, size int64, err error) {
	if r, ok := fsys.(endReader); ok {
		return r.readEnd(name, p)
	}
	return openAndReadEnd(fsys, name, p)
}

func openAndReadEnd(fsys FS, name string, p []byte) (end []byte, size int64, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, 0, err
	}
	end, size, err = readEnd(f, p)
	return end, size, errors.Join(err, f.Close())
}

// endReader is a file system with a cheaper way to [ReadEnd].
type endReader interface {
	readEnd(name string, p []byte) (end []byte, size int64, err error)
}

func readEnd(f File, p []byte) (end []byte, size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	size = info.Size()
	end = p[:min(size, int64(len(p)))]
	n, err := f.ReadAt(end, size-int64(len(end)))
	switch {
	case n == len(end):
		return end, size, nil
	case err == nil || errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	}
	return nil, size, err
}

// ReadPart reads up to len(p) bytes of a file, starting at pos. It suits programs that read a little from each of
// thousands of files.
func ReadPart(fsys FS, name string, p []byte, pos int64) (n int, err error) {
	if r, ok := fsys.(partReader); ok {
		return r.readPart(name, p, pos)
	}
	return openAndReadPart(fsys, name, p, pos)
}

func openAndReadPart(fsys FS, name string, p []byte, pos int64) (n int, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return 0, err
	}
	if n, err = f.ReadAt(p, pos); errors.Is(err, io.EOF) {
		err = nil
	}
	return n, errors.Join(err, f.Close())
}

// partReader is a file system with a cheaper way to [ReadPart].
type partReader interface {
	readPart(name string, p []byte, pos int64) (n int, err error)
}

// EachEntry calls fn for every entry of a directory, in no particular order, and stops at the first error. If the file
// system allows it, the listing is not held in memory as a whole.
func EachEntry(fsys FS, name string, fn func(fs.DirEntry) error) error {
	if l, ok := fsys.(entryLister); ok {
		return l.eachEntry(name, fn)
	}
	entries, err := fsys.ReadDir(name)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = fn(entries[i])
	}
	return err
}

// entryLister is a file system that implements [EachEntry] with less memory.
type entryLister interface {
	eachEntry(name string, fn func(fs.DirEntry) error) error
}

func readAll(f File) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	data := make([]byte, info.Size())
	n, err := f.ReadAt(data, 0)
	if errors.Is(err, io.EOF) { // the file shrank or was empty
		err = nil
	}
	return data[:n], err
}

// WriteFileAtomic replaces a file so that after a crash at any moment name
// holds either its old bytes or all of data: it writes name+".tmp", syncs it,
// renames it and syncs the directory. When it returns nil, data is durable.
//
// Kafka writes its checkpoint files the same way, using the same temporary file name.
func WriteFileAtomic(fsys FS, name string, data []byte) error {
	if err := ReplaceFile(fsys, name, data); err != nil {
		return err
	}
	if err := fsys.SyncDir(filepath.Dir(name)); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// ReplaceFile is like [WriteFileAtomic] but does not sync the directory. Until the directory is synced, a power loss
// may restore the old contents or remove a new file.
func ReplaceFile(fsys FS, name string, data []byte) error {
	if err := writeTemporary(fsys, name, data, true); err != nil {
		return err
	}
	return InstallFile(fsys, name)
}

// StageFile writes the temporary file of [ReplaceFile], but does not sync it. The caller makes it durable, for example
// through a [Whole], before it calls [InstallFile].
func StageFile(fsys FS, name string, data []byte) error {
	return writeTemporary(fsys, name, data, false)
}

// InstallFile replaces a file with the one that [StageFile] wrote.
func InstallFile(fsys FS, name string) error {
	if err := fsys.Rename(name+temporarySuffix, name); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

const temporarySuffix = ".tmp"

func writeTemporary(fsys FS, name string, data []byte, sync bool) error {
	f, err := fsys.OpenFile(name+temporarySuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err == nil {
		if _, err = f.WriteAt(data, 0); err == nil && sync {
			err = f.Sync()
		}
		err = errors.Join(err, f.Close())
	}
	if err == nil {
		return nil
	}
	if IsFull(err) {
		_ = fsys.Remove(name + temporarySuffix) // free the space; the write error takes precedence
	}
	return fmt.Errorf("write %s: %w", name, err)
}
