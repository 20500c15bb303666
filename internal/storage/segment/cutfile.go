package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// CutName returns the name of the file that keeps the bytes truncated from a segment at pos. Kafka ignores the
// file, because its name neither begins with a number nor has a suffix that Kafka knows.
func CutName(base, pos int64) string {
	return fmt.Sprintf("cut-%s.%d", layout.FileName(base, layout.Log), pos)
}

// SaveCutFile copies the bytes [from, to) of a log into a durable, sparse file, and returns the name that it used. If a
// file of that name has the same bytes, as after an interrupted recovery, SaveCutFile leaves it alone. If the file has
// other bytes, SaveCutFile adds a number to the name.
func SaveCutFile(fsys vfs.FS, log io.ReaderAt, name string, from, to int64) (kept string, err error) {
	kept = name
	for i := 1; ; i++ {
		same, err := fileEquals(fsys, kept, log, from, to)
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return kept, err
		}
		if same { // the earlier attempt may have failed to sync the name
			return kept, fsys.SyncDir(filepath.Dir(kept))
		}
		kept = fmt.Sprintf("%s.%d", name, i)
	}
	fill := func(out vfs.File) error { return copySparse(out, log, from, to) }
	if err = writeSynced(fsys, kept+TemporarySuffix, fill); err == nil {
		err = fsys.Rename(kept+TemporarySuffix, kept)
	}
	if err != nil {
		_ = fsys.Remove(kept + TemporarySuffix) // if this fails too, the next startup removes the file
		return "", err
	}
	return kept, fsys.SyncDir(filepath.Dir(kept))
}

// fileEquals reports whether a file consists of exactly the bytes [from, to) of a log.
func fileEquals(fsys vfs.FS, name string, log io.ReaderAt, from, to int64) (bool, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() != to-from {
		return false, err
	}
	other := make([]byte, min(chunkBytes, to-from))
	err = eachChunk(log, from, to, func(at int64, chunk []byte) error {
		if err := readFull(f, other[:len(chunk)], at); err != nil {
			return err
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
