package checkpoint

import (
	"errors"
	"io/fs"
	"os"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// Cache keeps offset checkpoints for a tool that needs them for one partition after another. It reads a file again once
// that has changed, because a broker may be running. The zero value is ready to use, and a nil Cache keeps nothing.
type Cache struct {
	mu    locks.Mutex
	files map[string]cachedOffsets
}

type cachedOffsets struct {
	info    fs.FileInfo
	offsets Offsets
	err     error
}

// ReadOffsets is like the function [ReadOffsets], but the caller must not change the result.
func (c *Cache) ReadOffsets(fsys vfs.FS, name string) (Offsets, error) {
	if c == nil {
		return ReadOffsets(fsys, name)
	}
	info, err := fsys.Stat(name) // precedes the read, so that the next call notices a change in between
	if errors.Is(err, fs.ErrNotExist) {
		return Offsets{}, nil
	} else if err != nil {
		return ReadOffsets(fsys, name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if known, found := c.files[name]; found && unchanged(known.info, info) {
		return known.offsets, known.err
	}
	offsets, err := ReadOffsets(fsys, name)
	if _, malformed := errors.AsType[*MalformedError](err); err == nil || malformed {
		if c.files == nil {
			c.files = map[string]cachedOffsets{}
		}
		c.files[name] = cachedOffsets{info, offsets, err}
	}
	return offsets, err
}

func unchanged(old, now fs.FileInfo) bool {
	hasInode := os.SameFile(old, old) // false in a file system in memory
	return old.Size() == now.Size() && old.ModTime().Equal(now.ModTime()) && (!hasInode || os.SameFile(old, now))
}
