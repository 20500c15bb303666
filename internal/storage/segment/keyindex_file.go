package segment

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// KeyIndexFile writes and removes the key index of a segment, as long as the segment owns that name. A segment keeps no
// state about the file: it is opened by name and compared with the log for each use, so an operator may delete it or
// build it offline at any time.
type KeyIndexFile struct {
	fs    vfs.FS
	env   *Env
	base  int64
	names *nameGuard
}

// ErrNotInLog means that a segment got no key index because it has left the log, or does not have its final name yet.
var ErrNotInLog = errors.New("the segment was deleted or replaced")

// KeyIndexFile does no I/O.
func (s *Segment) KeyIndexFile() KeyIndexFile {
	return KeyIndexFile{s.env.Files.FS(), s.env, s.base, &s.names}
}

// On selects another file system. An offline tool needs it, because its segments write only to memory.
func (k KeyIndexFile) On(fsys vfs.FS) KeyIndexFile {
	k.fs = fsys
	return k
}

// Scratch removes the index, and returns a temporary file that is already unlinked, so that a crash cannot leave it
// behind.
func (k KeyIndexFile) Scratch() (vfs.File, error) {
	file, err := k.create()
	if err == nil {
		k.remove()
	}
	return file, err
}

// Write replaces the index with the output of fill. After an error, the segment has no key index.
func (k KeyIndexFile) Write(fill func(io.Writer) error) error {
	file, err := k.create()
	if err != nil {
		return err
	}
	if err := cmp.Or(fill(io.NewOffsetWriter(file, 0)), file.Close()); err != nil {
		k.remove()
		return err
	}
	k.env.Metrics.KeyIndexesBuilt.Add(1)
	return nil
}

func (k KeyIndexFile) path() string { return k.env.join(layout.KeyIndexName(k.base)) }

// create unlinks an existing file first, because a search, an upload or another process may have it open.
func (k KeyIndexFile) create() (file vfs.File, err error) {
	err = ErrNotInLog
	k.names.whileOwned(func() {
		if err = ignoreMissing(k.fs.Remove(k.path())); err == nil {
			file, err = k.fs.OpenFile(k.path(), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
		}
	})
	return file, err
}

// remove only logs a failure, because a file that stays behind does not match the changed log.
func (k KeyIndexFile) remove() { k.names.whileOwned(k.removeLocked) }

func (k KeyIndexFile) removeLocked() {
	name := k.path()
	if _, err := k.fs.Stat(name); errors.Is(err, fs.ErrNotExist) { // unlike Remove, this does not lock the directory
		return
	}
	if err := ignoreMissing(k.fs.Remove(name)); err != nil {
		k.env.Logger.Warn("cannot remove a key index", "file", name, "error", err)
	}
}
