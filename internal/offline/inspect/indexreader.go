package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// entryReader walks an index file entry by entry in bounded memory.
type entryReader struct {
	name    string
	width   int64 // of an entry, bytes
	size    int64 // of the file, bytes
	padding int64 // bytes of all-zero entries at the end, left by preallocation
	n       int64 // entries before the padding
	next    int64 // number of the current entry; the caller counts it up

	file    vfs.File // nil if the file does not exist
	buf     []byte
	bufFrom int64 // number of the first entry in buf
}

const (
	entryChunk   = 2048 // entries read at a time
	openAttempts = 3
)

// openEntries opens an index file, which need not exist. It retries if the file shrinks meanwhile, because a running
// broker trims the indexes at a roll.
func openEntries(fsys vfs.FS, name string, width int64) (r *entryReader, err error) {
	for range openAttempts {
		if r, err = openEntriesOnce(fsys, name, width); !errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
	}
	return r, err
}

func openEntriesOnce(fsys vfs.FS, name string, width int64) (*entryReader, error) {
	r := &entryReader{name: name, width: width}
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r.file, r.size = f, info.Size()
	r.n = r.size / width
	if err := r.measurePadding(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return r, nil
}

// measurePadding scans backwards for the last entry that is not zero.
func (r *entryReader) measurePadding() error {
	end := r.n * r.width
	buf := make([]byte, min(32<<10/r.width*r.width, end))
	for end > 0 {
		part := buf[:min(int64(len(buf)), end)]
		if err := r.readFull(part, end-int64(len(part))); err != nil {
			return err
		}
		rest := int64(len(bytes.TrimRight(part, "\x00")))
		if rest > 0 {
			used := end - int64(len(part)) + rest
			r.n = (used + r.width - 1) / r.width
			break
		}
		end -= int64(len(part))
		r.n = end / r.width
	}
	r.padding = r.size/r.width*r.width - r.n*r.width
	return nil
}

func (r *entryReader) readFull(p []byte, pos int64) error {
	n, err := r.file.ReadAt(p, pos)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = fmt.Errorf("read %s at %d: %w", r.name, pos, io.ErrUnexpectedEOF)
	}
	return err
}

// Missing reports whether the file does not exist.
func (r *entryReader) Missing() bool { return r.file == nil }

// close closes the file.
func (r *entryReader) close() {
	if r.file != nil {
		_ = r.file.Close() // nothing was written
	}
}

// tail returns the number of bytes after the last whole entry.
func (r *entryReader) tail() int64 { return r.size % r.width }

// oneZeroEntry reports whether the file is a single all-zero entry. That can be valid; see zeroEntryFits.
func (r *entryReader) oneZeroEntry() bool { return r.size == r.width && r.n == 0 }

// peek returns the next entry, or nil at the end or after a read error.
func (r *entryReader) peek() []byte {
	if r.file == nil || r.next >= r.n {
		return nil
	}
	if at := r.next - r.bufFrom; at >= 0 && (at+1)*r.width <= int64(len(r.buf)) {
		return r.buf[at*r.width : (at+1)*r.width]
	}
	count := min(entryChunk, r.n-r.next)
	if int64(cap(r.buf)) < count*r.width {
		r.buf = make([]byte, count*r.width)
	}
	r.buf, r.bufFrom = r.buf[:count*r.width], r.next
	if err := r.readFull(r.buf, r.next*r.width); err != nil {
		r.n = r.next // a running broker may have trimmed the file
		return nil
	}
	return r.buf[:r.width]
}

// offsetCursor walks an offset index.
type offsetCursor struct {
	*entryReader
	base int64 // of the segment
}

// entry returns the current entry, or false at the end.
func (c *offsetCursor) entry() (e index.OffsetEntry, ok bool) {
	b := c.peek()
	if b == nil {
		return e, false
	}
	return index.OffsetEntry{
		Offset: c.base + int64(int32(binary.BigEndian.Uint32(b))), Pos: int64(int32(binary.BigEndian.Uint32(b[4:]))),
	}, true
}

// timeCursor walks a time index.
type timeCursor struct {
	*entryReader
	base int64 // of the segment
}

// entry returns the current entry, or false at the end.
func (c *timeCursor) entry() (e index.TimeEntry, ok bool) {
	b := c.peek()
	if b == nil {
		return e, false
	}
	return index.TimeEntry{
		Timestamp: int64(binary.BigEndian.Uint64(b)), Offset: c.base + int64(int32(binary.BigEndian.Uint32(b[8:]))),
	}, true
}

// hasEntries reports whether the offset index of a segment holds an entry.
func hasEntries(fsys vfs.FS, dir string, base int64) bool {
	r, err := openEntries(fsys, filepath.Join(dir, layout.FileName(base, layout.OffsetIndex)), index.OffsetEntrySize)
	if err != nil {
		return false
	}
	defer r.close()
	return r.n > 0
}
