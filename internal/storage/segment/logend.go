package segment

import (
	"errors"
	"os"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// findEnd finds the end of the log before the position end, by a scan from the last index entry. It returns the
// offset and the position after the last good batch, or after known corruption that follows that batch. If the
// remaining bytes are not a good batch, corruption is the *record.CorruptError that says why.
//
// It verifies the checksum of the last batch, because the log end offset comes from its header.
func (s *Segment) findEnd(end int64) (next, pos int64, corruption, err error) {
	if err := s.ensureEnds(); err != nil {
		return 0, 0, nil, err
	}
	err = s.searchIndexes(func(*fileSet) (err error) {
		next, pos, corruption, err = s.scanEnd(end)
		return err
	})
	return next, pos, corruption, err
}

// QuickEnd is like [Recovering.End], for a reader that may never need the segment again. It skips the check of the
// time index, which may have to read every batch header.
func (s *Segment) QuickEnd(end int64) (next, pos int64, err error) { return s.backend.quickEnd(end) }

func (s localSegment) quickEnd(end int64) (next, pos int64, err error) {
	if s.hasValidOffsetEnd(end) {
		if next, pos, corruption, err := s.scanEnd(end); corruption == nil {
			return next, pos, err
		}
	}
	next, pos, _, err = s.findEnd(end)
	return next, pos, err
}

func (s *Segment) scanEnd(end int64) (next, pos int64, corruption, err error) {
	sc, err := s.trySeek(lastEntry, end, scanOptions{mayBeTorn: true, skipCorruption: true})
	if err != nil {
		return 0, 0, nil, err
	}
	defer sc.close()
	sc.readTo(end)
	if err := sc.ioErr(); err != nil {
		return 0, 0, nil, err
	}
	next, _ = sc.NextOffset()
	rejected, err := sc.VerifyLast()
	if rejected {
		next, err = s.nextOffsetAt(sc.End())
	}
	return next, sc.End(), sc.Err(), err
}

// ScanNextOffset returns the offset after the last batch of a .log file that is not open as a segment, or base if the
// file has no batch. It stops at corruption or an unreadable sector. If the last batch has a wrong checksum, only its
// first offset counts.
func ScanNextOffset(files *filecache.Cache, name string, base int64) (int64, error) {
	f := files.File(name, os.O_RDONLY)
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	sc := record.NewScanner(FillUnreadable(f), 0, size)
	sc.File = name
	last := size
	for sc.Next() {
		last = sc.Pos()
	}
	next := base
	scanErr := batchlog.IgnoreCorruption(sc.Err())
	sc.Reset(FillUnreadable(f), last, size)
	if sc.Next() {
		var intact bool
		next = sc.Header().BaseOffset + 1
		if intact, err = sc.ValidCRC(); intact {
			next = sc.Header().NextOffset()
		}
	}
	return next, errors.Join(scanErr, batchlog.IgnoreCorruption(sc.Err()), err, f.Close())
}
