package segment

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"sync"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

const (
	peekBytes   = 4096 // read from the end of each index
	peekBatches = 128  // headers read after the last offset index entry, at most
)

var peekBuffers = sync.Pool{New: func() any { return new([peekBytes]byte) }}

// PeekLargest is a cheap version of [Segment.Largest] for an inactive segment. It takes about three small reads and
// leaves the trust level alone, so that a tool that does a single look-up can skip old segments quickly. next is the
// base offset of the next segment. If ok is false, call Largest instead.
//
// ok is true if the last entries of the time index rise, the very last one names the offset before next, and the batch
// of that offset has its timestamp. That rules out an index that was cut short, ends in zeros, or has a changed last
// timestamp. A result of target or more is not confirmed with the batch, because the caller will not skip the segment.
func (s *Segment) PeekLargest(next, target int64) (ts int64, ok bool, err error) {
	if e, known := s.cachedLargest(); known {
		return e.Timestamp, true, nil
	}
	if !s.has(HasIndex) || !s.has(HasTime) || s.check.mustRebuild.Load() {
		return 0, false, nil
	}
	buf := peekBuffers.Get().(*[peekBytes]byte)
	defer peekBuffers.Put(buf)
	const wholeEntries = peekBytes / index.TimeEntrySize * index.TimeEntrySize
	data, err := s.readIndexEnd(layout.TimeIndex, buf[:wholeEntries], index.TimeEntrySize)
	if err != nil || len(data) == 0 {
		return 0, false, err
	}
	last, rises := index.DecodeTimes(data, s.base)
	if !rises || last.Timestamp < 0 || last.Offset != next-1 {
		return 0, false, nil
	}
	if last.Timestamp >= target {
		return last.Timestamp, true, nil
	}
	ok, err = s.lastBatchMatches(last, buf[:])
	return last.Timestamp, ok, err
}

// lastBatchMatches reports whether the last batch of the log has the offset and the timestamp of a time index entry.
func (s *Segment) lastBatchMatches(last index.TimeEntry, buf []byte) (bool, error) {
	data, err := s.readIndexEnd(layout.OffsetIndex, buf, index.OffsetEntrySize)
	if err != nil {
		return false, err
	}
	pos := int64(0)
	if n := len(data) - index.OffsetEntrySize; n >= 0 {
		pos = int64(binary.BigEndian.Uint32(data[n+4:]))
	}
	fsys, name := s.env.Files.FS(), s.path(layout.Log)
	for range peekBatches {
		n, err := vfs.ReadPart(fsys, name, buf[:record.HeaderSize], pos)
		if err != nil {
			return false, err
		}
		h, err := record.ParseHeader(buf[:n])
		if err != nil || h.LastOffset >= last.Offset {
			return err == nil && h.LastOffset == last.Offset && h.MaxTimestamp == last.Timestamp, nil
		}
		pos += int64(h.SizeBytes)
	}
	return false, nil
}

// readIndexEnd returns the last bytes of an index with entries of width bytes, or nil if the file is torn or missing.
func (s *Segment) readIndexEnd(suffix string, buf []byte, width int64) ([]byte, error) {
	data, size, err := vfs.ReadEnd(s.env.Files.FS(), s.path(suffix), buf)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) || err == nil && size%width != 0 {
		return nil, nil // ErrUnexpectedEOF: a running broker shortened the file meanwhile
	}
	return data, err
}
