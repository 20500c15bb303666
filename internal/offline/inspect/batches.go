package inspect

import (
	"errors"
	"io"
	"path/filepath"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// maxDecoded limits the size of a batch that is loaded whole. The checksum of a larger batch is computed in pieces.
const maxDecoded = 64 << 20

// offsetLimit converts the base offset of the next segment, or -1, to a limit for package batchlog.
func offsetLimit(nextBase int64) int64 {
	if nextBase < 0 {
		return batchlog.NoLimit
	}
	return nextBase
}

// eachGoodBatch calls each for the batches of a segment, and continues after damage as the broker does.
func eachGoodBatch(log io.ReaderAt, size, base, nextBase int64, each func(*batchlog.Reader) error) error {
	var r batchlog.Reader
	r.Reset(log, 0, size, batchlog.Options{
		Base: base, Limit: offsetLimit(nextBase), Gaps: true, MaxBatchBytes: maxDecoded,
	})
	for {
		for r.Next() {
			if err := each(&r); err != nil {
				return err
			}
		}
		if !r.SkipDamage() {
			return batchlog.IgnoreDamage(r.Err())
		}
	}
}

// eachHeader calls each for the batches of a partition, starting with the segment that holds from. entry loads the
// current batch. Damage ends a segment, and an error of each ends the walk.
func eachHeader(fsys vfs.FS, dir string, from int64,
	each func(h record.Header, entry func() ([]byte, error)) error) error {
	f, err := readFolder(fsys, dir)
	if err != nil {
		return err
	}
	for i, base := range f.logs {
		if next := f.nextBase(i); next >= 0 && next <= from {
			continue
		}
		err := headersOf(fsys, filepath.Join(dir, layout.FileName(base, layout.Log)), each)
		if err != nil {
			return err
		}
	}
	return nil
}

// headersOf is [EachHeader] for one file, which need not exist.
func headersOf(fsys vfs.FS, name string, each func(h record.Header, entry func() ([]byte, error)) error) error {
	size, err := fileSize(fsys, name)
	if err != nil || size <= 0 {
		return err
	}
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	sc := record.NewScanner(f, 0, size)
	sc.MaxBatchBytes = maxDecoded
	for sc.Next() {
		if err := each(sc.Header(), sc.Batch); err != nil {
			return err
		}
	}
	if isDamage(sc.Err()) {
		return nil
	}
	return sc.Err()
}

// isDamage reports whether an error is about the content of a file rather than about I/O.
func isDamage(err error) bool {
	return errors.As(err, new(*record.CorruptError)) || errors.As(err, new(*record.InvalidRecordError)) ||
		errors.As(err, new(*record.CodecError)) || errors.Is(err, record.ErrTooLarge) || errors.Is(err, record.ErrShort)
}
