package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"tidemark/internal/layout"
	"tidemark/vfs"
)

// keepChunk is how much Keep copies at once.
const keepChunk = 256 << 10

// CutName is the name of the file that keeps bytes of the segment base from a position on. Kafka passes over such a
// file: its name does not begin with a number and has no suffix that it knows.
func CutName(base, pos int64) string {
	return fmt.Sprintf("cut-%s.%d", layout.FileName(base, layout.Log), pos)
}

// Keep copies the bytes [from, to) of a log into a file of their own, whole to the last byte, and makes it durable.
// Zeros take no room in it. A file of the name that holds the same bytes already is left as it is; beside one that
// holds others the copy gets another name. Keep returns the name. Errors are the disk's.
func Keep(fsys vfs.FS, log io.ReaderAt, name string, from, to int64) (kept string, err error) {
	kept = name
	for i := 1; ; i++ {
		same, err := holds(fsys, kept, log, from, to)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil || same {
			return kept, err
		}
		kept = fmt.Sprintf("%s.%d", name, i)
	}
	out, err := fsys.OpenFile(kept+TemporarySuffix, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return "", err
	}
	err = copySparse(out, log, from, to)
	if err == nil {
		err = out.Sync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return "", err
	}
	if err := fsys.Rename(kept+TemporarySuffix, kept); err != nil {
		return "", err
	}
	return kept, fsys.SyncDir(filepath.Dir(kept))
}

// CopyRange copies the bytes [from, to) of in to the start of out.
func CopyRange(out io.WriterAt, in io.ReaderAt, from, to int64) error {
	return eachChunk(in, from, to, func(at int64, chunk []byte) error {
		_, err := out.WriteAt(chunk, at)
		return err
	})
}

// copySparse copies the bytes [from, to) of in to the start of an empty file, but for chunks of zeros: the file has
// them by its length alone.
func copySparse(out vfs.File, in io.ReaderAt, from, to int64) error {
	err := eachChunk(in, from, to, func(at int64, chunk []byte) error {
		if allZeros(chunk) {
			return nil
		}
		_, err := out.WriteAt(chunk, at)
		return err
	})
	if err != nil {
		return err
	}
	return out.Truncate(to - from)
}

// eachChunk reads the bytes [from, to); at is counted from the first one.
func eachChunk(in io.ReaderAt, from, to int64, do func(at int64, chunk []byte) error) error {
	buf := make([]byte, min(keepChunk, to-from))
	for pos := from; pos < to; {
		part := buf[:min(int64(len(buf)), to-pos)]
		if n, err := in.ReadAt(part, pos); n < len(part) {
			return errors.Join(err, io.ErrUnexpectedEOF)
		}
		if err := do(pos-from, part); err != nil {
			return err
		}
		pos += int64(len(part))
	}
	return nil
}

func allZeros(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// errDiffers ends a comparison.
var errDiffers = errors.New("other bytes")

// holds reports whether a file has exactly the bytes [from, to) of a log.
func holds(fsys vfs.FS, name string, log io.ReaderAt, from, to int64) (bool, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() != to-from {
		return false, err
	}
	other := make([]byte, min(keepChunk, to-from))
	err = eachChunk(log, from, to, func(at int64, chunk []byte) error {
		if n, err := f.ReadAt(other[:len(chunk)], at); n < len(chunk) {
			return errors.Join(err, io.ErrUnexpectedEOF)
		}
		if !bytes.Equal(other[:len(chunk)], chunk) {
			return errDiffers
		}
		return nil
	})
	if errors.Is(err, errDiffers) {
		return false, nil
	}
	return err == nil, err
}

// ZerosOnly reports whether the bytes [from, to) of a log are nothing but zeros: the rest of a preallocated file, or
// what a crash left of a longer one. Errors are the disk's.
func ZerosOnly(log io.ReaderAt, from, to int64) (bool, error) {
	err := eachChunk(log, from, to, func(_ int64, chunk []byte) error {
		if !allZeros(chunk) {
			return errDiffers
		}
		return nil
	})
	if errors.Is(err, errDiffers) {
		return false, nil
	}
	return err == nil, err
}
