package batchlog

import (
	"errors"
	"fmt"
	"io"
	"math"

	"tidemark/record"
)

// NoLimit is the OffsetRange.Limit of the last segment, which has no upper bound on its offsets.
const NoLimit = math.MaxInt64

// WrongChecksum is the reason given for a batch whose bytes do not match its checksum.
const WrongChecksum = "wrong checksum"

// OffsetRange is the range [From, Limit) in which the offsets of a batch must lie.
type OffsetRange struct {
	From  int64 // the offset after the previous batch, or the base offset of the segment
	Limit int64 // the base offset of the next segment, or NoLimit
}

// Holds reports whether all offsets of a batch are in the range.
//
// Kafka does not check that offsets increase. It keeps a batch that repeats offsets, and moves the log end back.
func (o OffsetRange) Holds(h *record.Header) bool {
	return o.holds(h.BaseOffset, h.LastOffset)
}

func (o OffsetRange) holds(base, last int64) bool {
	return o.From <= base && base <= last && last < o.Limit
}

// rejectReason explains why a batch is outside the range.
func (o OffsetRange) rejectReason(h *record.Header) string {
	switch {
	case h.LastOffset < h.BaseOffset:
		return fmt.Sprintf("last offset %d is below base offset %d", h.LastOffset, h.BaseOffset)
	case h.BaseOffset < o.From:
		return fmt.Sprintf("base offset %d is below the end offset %d of the previous batch", h.BaseOffset, o.From)
	default:
		return fmt.Sprintf("last offset %d overlaps the next segment, which starts at %d", h.LastOffset, o.Limit)
	}
}

// FalseGap reports whether the offset gap [from, h.BaseOffset) is caused by a corrupt base offset. Compaction leaves
// gaps too, so it checks the following batch, whose position is next: if that batch starts in [from, h.LastOffset],
// then h is wrong. It returns only I/O errors.
func FalseGap(log io.ReaderAt, h *record.Header, from, next, end int64) (bool, error) {
	after, err := HeaderAt(log, next, end)
	if isIOError(err) {
		return false, err
	}
	return err == nil && from <= after.BaseOffset && after.BaseOffset <= min(after.LastOffset, h.LastOffset), nil
}

// Precedes reports whether the bytes after a batch begin with an offset above its last one. That rules out a [FalseGap]
// without a read.
func Precedes(lastOffset int64, following []byte) bool {
	return len(following) >= lengthAt && record.Batch(following).BaseOffset() > lastOffset
}

// isIOError reports whether an error from [HeaderAt] comes from a failed read, and so says nothing about the bytes.
func isIOError(err error) bool {
	return IgnoreCorruption(err) != nil && !errors.Is(err, record.ErrShort) && !errors.Is(err, io.EOF)
}

// HeaderAt reads the header at pos, without reading past end. If the bytes are not a header, the error is a
// *record.CorruptError or record.ErrShort. If the file ends before pos, it is io.EOF.
func HeaderAt(log io.ReaderAt, pos, end int64) (record.Header, error) {
	var buf [record.HeaderSize]byte
	n, err := log.ReadAt(buf[:max(min(int64(len(buf)), end-pos), 0)], pos)
	if err != nil && (n == 0 || !errors.Is(err, io.EOF)) {
		return record.Header{}, err
	}
	h, err := record.ParseHeader(buf[:n])
	if err != nil {
		return record.Header{}, err
	}
	return h, nil
}

// AsCorruption returns the corruption that err reports, or nil if err is nil or an I/O error.
func AsCorruption(err error) *record.CorruptError {
	corruption, _ := errors.AsType[*record.CorruptError](err)
	return corruption
}

// IgnoreCorruption returns nil if err reports corruption, and err otherwise.
func IgnoreCorruption(err error) error {
	if AsCorruption(err) != nil {
		return nil
	}
	return err
}
