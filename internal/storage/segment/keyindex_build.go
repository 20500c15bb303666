package segment

import (
	"cmp"
	"context"
	"errors"
	"io"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/keyindex"
	"tidemark/record"
	"tidemark/vfs"
)

// paceBytes is how much of the log a build reads between two calls of its pace function.
const paceBytes = 1 << 20

// WriteKeyIndex reads all records and writes the key index to fsys. It regularly calls pace, which may be nil, with the
// bytes that it has read since the last call, and stops if pace fails. After an error, the segment has no key index.
func (s *Segment) WriteKeyIndex(ctx context.Context, fsys vfs.FS, pace func(bytes int64) error) error {
	if fsys == nil {
		fsys = s.env.Files.FS()
	}
	before, err := s.fingerprint(0)
	if err != nil || before.SizeBytes == 0 {
		return err
	}
	// The scratch file is unlinked at once, so that a crash cannot leave it behind.
	scratch, err := s.createKeyIndex(fsys)
	if err != nil {
		return err
	}
	defer scratch.Close()
	s.removeKeyIndex(fsys)

	b := keyindex.NewBuilder(uint64(before.ModifiedNs)^uint64(before.First)<<32, scratch)
	lastPos, err := s.collectKeys(b, before.SizeBytes, func(bytes int64) error {
		if s.Deleted() || s.disk.replaced.Load() {
			return ErrNotInLog
		}
		if err := ctx.Err(); err != nil || pace == nil {
			return err
		}
		return pace(bytes)
	})
	if err != nil {
		return err
	}
	fingerprint, err := s.fingerprintAfterScan(before, lastPos)
	if err != nil {
		return err
	}
	file, err := s.createKeyIndex(fsys)
	if err != nil {
		return err
	}
	if err = cmp.Or(b.Finish(ctx, io.NewOffsetWriter(file, 0), fingerprint), file.Close()); err != nil {
		s.removeKeyIndex(fsys)
		return err
	}
	s.env.Metrics.KeyIndexesBuilt.Add(1)
	return nil
}

// collectKeys returns the position of the last good batch. A block with corruption matches every key, so that a search
// reports the corruption as a full scan would, and finds the records if they become readable again.
func (s *Segment) collectKeys(b *keyindex.Builder, size int64, pace func(int64) error) (lastPos int64, err error) {
	sc := s.scan(0, size, scanOptions{checksums: true, gaps: true, mayBeTorn: true, whole: true})
	defer sc.close()
	var it record.Iterator
	defer it.Close()
	after, paced := keyindex.Boundary{Offset: s.base}, int64(0) // after is the end of the last good batch
	// A block never ends with the first batch after corruption, whose base offset may be corrupt too.
	doubtful := false
	startBlock := func() (err error) {
		if !doubtful && b.NeedsBlock(after.Pos) {
			after.HeaderSum, err = s.headerSum(after.Pos, size)
			b.StartBlock(after)
		}
		return err
	}
	if err := startBlock(); err != nil {
		return 0, err
	}
	for sc.next() {
		if err := cmp.Or(startBlock(), s.addKeys(b, &sc, &it)); err != nil {
			return 0, err
		}
		if doubtful = sc.Pos() != after.Pos; doubtful {
			b.AddUnknown()
		}
		lastPos, after.Pos, after.Offset = sc.Pos(), sc.End(), sc.Header().NextOffset()
		if after.Pos-paced >= paceBytes {
			if err := pace(after.Pos - paced); err != nil {
				return 0, err
			}
			paced = after.Pos
		}
	}
	if after.Pos < size {
		b.AddUnknown()
	}
	return lastPos, cmp.Or(sc.ioErr(), pace(size-paced))
}

// addKeys verifies the very bytes that it decodes, because the scanner may have read a large batch twice.
func (s *Segment) addKeys(b *keyindex.Builder, sc *scanner, it *record.Iterator) error {
	batch, err := sc.Batch()
	if batchlog.IgnoreCorruption(err) != nil && !errors.Is(err, record.ErrTooLarge) {
		return err
	}
	o := s.env.decodeOptions()
	o.SkipKV = false
	decodable := err == nil && record.ValidCRC(batch) && it.Reset(batch, o) == nil
	for decodable && it.Next() {
		b.Add(it.Record().Key, it.Record().Timestamp)
	}
	if !decodable || it.Err() != nil {
		b.AddUnknown()
	}
	return nil
}
