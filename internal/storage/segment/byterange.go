package segment

import (
	"bytes"
	"errors"
	"io"
	"os"

	"tidemark/vfs"
)

const chunkBytes = 256 << 10

// errDiffers stops eachChunk as soon as a comparison has its result.
var errDiffers = errors.New("bytes differ")

// readFull fills p, and treats the end of the file as an error.
func readFull(in io.ReaderAt, p []byte, pos int64) error {
	n, err := in.ReadAt(p, pos)
	switch {
	case n == len(p):
		return nil
	case err == nil || errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

// eachChunk reads the bytes [from, to) in chunks, and passes each to the callback with its position within that range.
func eachChunk(in io.ReaderAt, from, to int64, do func(at int64, chunk []byte) error) error {
	buf := make([]byte, min(chunkBytes, to-from))
	for pos := from; pos < to; {
		part := buf[:min(int64(len(buf)), to-pos)]
		if err := readFull(in, part, pos); err != nil {
			return err
		}
		if err := do(pos-from, part); err != nil {
			return err
		}
		pos += int64(len(part))
	}
	return nil
}

// ZerosOnly reports whether the bytes [from, to) of a log are all zero. Preallocation and crashes leave such tails.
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

func allZeros(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// CopyRange copies the bytes [from, to) of in to the start of out.
func CopyRange(out io.WriterAt, in io.ReaderAt, from, to int64) error {
	return eachChunk(in, from, to, func(at int64, chunk []byte) error {
		_, err := out.WriteAt(chunk, at)
		return err
	})
}

// copySparse is like CopyRange into an empty file, except that chunks of zeros become holes and take no disk space.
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

// writeSynced creates or empties a file, calls fill, and syncs the file. It does not sync the directory.
func writeSynced(fsys vfs.FS, name string, fill func(vfs.File) error) error {
	out, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err = fill(out); err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// countingReader adds the bytes that it reads to a total.
type countingReader struct {
	in    io.ReaderAt
	total *int64
}

func (r countingReader) ReadAt(p []byte, pos int64) (int, error) {
	n, err := r.in.ReadAt(p, pos)
	*r.total += int64(n)
	return n, err
}
