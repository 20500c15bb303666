package commitlog

import (
	"context"
	"errors"
	"iter"
	"slices"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Span selects the batches for [Reader.Batches].
type Span struct {
	From, To  int64     // the offsets [From, To); both may lie inside a batch
	Isolation Isolation // ReadCommitted sets Batch.Aborted, but does not lower To
	// ReadAhead is the most bytes to read at once. With 0, the body of a batch is read only if it is used.
	ReadAhead int
	// SkipDeleted makes the iteration skip forward to the log start offset instead of failing on deleted offsets.
	SkipDeleted bool
	// Spanning is optional. It lets the iterations over consecutive spans share their search for aborted transactions.
	Spanning *SpanningAborts
}

// Batch is a batch of an open log. It is valid until the iteration continues.
type Batch struct {
	record.Header
	Aborted bool

	span    Span  // the part that has not been read
	segment int64 // base offset of the segment that holds the batch
	scanner *record.Scanner
	memory  record.Memory // see Options.BatchMemory
	yielded int64         // bytes yielded so far
}

// The reads of an iteration grow with its progress up to maxGrownReadBytes, because each one searches the indexes.
const maxGrownReadBytes = 64 << 10

// The read-ahead starts small and grows with the bytes yielded, because a caller may stop after the first record.
const (
	firstReadAheadBytes = 4 << 10
	readAheadGrowth     = 4
)

// Batches yields the batches that overlap a span, markers and aborted ones included. An error from [Reader.Read] or ctx
// ends the iteration. After corruption, the caller may start again at [Reader.AfterCorruption].
func (r *Reader) Batches(ctx context.Context, s Span) iter.Seq2[*Batch, error] {
	return func(yield func(*Batch, error) bool) {
		b := &Batch{span: s, scanner: new(record.Scanner), memory: r.BatchMemory()}
		if s.Spanning == nil && s.Isolation == ReadCommitted {
			b.span.Spanning = new(SpanningAborts)
		}
		for more := true; more && b.span.From < s.To; {
			err := ctx.Err()
			if err == nil {
				more, err = r.yieldSlice(b, yield)
			}
			if errors.Is(err, ErrChanged) { // the read-ahead may have reached truncated batches after the span
				more = true
			} else if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// yieldSlice performs one read and yields each complete batch of the result, reusing b.
func (r *Reader) yieldSlice(b *Batch, yield func(*Batch, error) bool) (more bool, err error) {
	s := &b.span
	if s.SkipDeleted {
		s.From = max(s.From, r.StartOffset())
	}
	start := s.From
	end := r.EndOffset()
	upTo := min(end, r.SegmentEnd(s.To-1)) // corruption in a later segment does not concern the span
	ahead := int(min(int64(s.ReadAhead), max(readAheadGrowth*b.yielded, firstReadAheadBytes)))
	maxBytes := max(ahead, int(min(b.yielded, maxGrownReadBytes)), 1)
	slice, err := r.Read(start, ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: upTo, Isolation: s.Isolation,
		Spanning: s.Spanning})
	if err != nil {
		return false, err
	}
	defer slice.Release()
	b.segment = slice.SegmentBase
	b.scanner.Reset(slice.File, slice.Pos, slice.Pos+int64(slice.SizeBytes))
	if err := b.scanner.Prefetch(ahead); err != nil {
		return false, err
	}
	for s.From < s.To && b.scanner.Next() {
		b.Header = b.scanner.Header()
		if b.LastOffset < s.From || b.BaseOffset >= end { // corrupted after the log verified it
			return false, b.corruption("its offsets are out of order")
		}
		b.Aborted = IsAborted(&b.Header, slice.AbortedTxns)
		pastEnd := b.Count >= 0 && b.BaseOffset >= s.To // a compressed message of magic 0 or 1 has only its last offset
		if pastEnd || !yield(b, nil) {
			return false, nil
		}
		s.From = max(s.From, b.NextOffset())
		b.yielded += int64(b.SizeBytes)
	}
	if s.From == start {
		return false, wrapCorruption(b.scanner.Err())
	}
	return true, nil // if the scanner stopped at a batch, the next read begins with it
}

// BatchMemory returns [Options.BatchMemory], for callers that load whole batches themselves.
func (r *Reader) BatchMemory() record.Memory { return r.env.BatchMemory }

// SegmentEnd returns the offset after the segment that covers the given offset.
func (r *Reader) SegmentEnd(offset int64) int64 {
	v := r.view.Load()
	return v.nextOffset(max(v.floor(offset), 0))
}

// IsAborted reports whether a batch holds records of one of the aborted transactions. An abort marker does not.
func IsAborted(h *record.Header, aborted []index.AbortedTxn) bool {
	return h.IsTransactional() && slices.ContainsFunc(aborted, func(t index.AbortedTxn) bool {
		return t.ProducerID == h.ProducerID && t.FirstOffset <= h.LastOffset && h.LastOffset < t.LastOffset
	})
}

// Verify checks the checksum, as a consumer does. The log does not verify batches that were just appended.
func (b *Batch) Verify() error {
	if valid, err := b.scanner.ValidCRC(); valid || err != nil {
		return err
	}
	return b.corruption(batchlog.WrongChecksum)
}

func (b *Batch) corruption(reason string) error {
	return wrapCorruption(&record.CorruptError{File: layout.FileName(b.segment, layout.Log), Pos: b.scanner.Pos(),
		Offset: b.BaseOffset, Reason: reason})
}

// Records verifies the batch and yields those of its records that lie in the span; see [batchlog.Records]. The
// loop holds memory of [Options.BatchMemory], so it must not decode another large batch.
func (b *Batch) Records(o record.IterOptions) iter.Seq2[*record.Record, error] {
	// A function this small is inlined, so the caller's loop allocates nothing.
	return func(yield func(*record.Record, error) bool) { b.yieldRecords(o, yield) }
}

func (b *Batch) yieldRecords(o record.IterOptions, yield func(*record.Record, error) bool) {
	defer b.scanner.Reserve(b.memory)()
	data, err := b.scanner.Batch()
	if err == nil {
		err = b.Verify()
	}
	if err != nil {
		yield(nil, err)
		return
	}
	for r, err := range batchlog.Records(data, o) {
		inSpan := err == nil && b.span.From <= r.Offset && r.Offset < b.span.To
		if (inSpan || err != nil) && !yield(r, err) {
			return
		}
	}
}
