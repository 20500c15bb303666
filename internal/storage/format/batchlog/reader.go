package batchlog

import (
	"fmt"
	"io"

	"tidemark/record"
)

// Options configures a [Reader].
type Options struct {
	Name  string // file name for error messages
	Base  int64  // the base offset of the segment
	Limit int64  // the base offset of the next segment, or NoLimit
	// Checksums verifies each batch, which reads the whole file instead of the headers. A caller that loads every
	// batch anyway saves a read by verifying the loaded bytes itself and calling [Reader.Reject].
	Checksums bool
	// Gaps checks each gap in the offsets against the following batch, which costs a small read if the batch is large.
	// Without it, Next accepts a batch whose base offset is too high, and [Reader.LocateCorruption] rejects it later.
	Gaps bool
	// MaxBatchBytes limits the size that [Reader.Batch] loads; 0 means [record.DefaultMaxBatch].
	MaxBatchBytes int
}

// Reader reads the good batches of a file in order. It stops at corruption, and [Reader.SkipCorruption] continues after
// it. The zero Reader is ready for [Reader.Reset].
type Reader struct {
	sc   record.Scanner
	log  io.ReaderAt
	end  int64
	opts Options

	now, previous progress // state after and before the current batch
	pos           int64    // position of the current batch
	rejectable    bool     // there is a current batch, and previous is valid

	err       error
	errPos    int64
	bytesRead int64 // bytes read before the last Resume
}

// progress is the part of a Reader's state that Reject rolls back.
type progress struct {
	header  record.Header
	batches int
	from    int64 // the lowest offset that the next batch may have
	exact   bool  // see NextOffset
}

// Reset starts to read the bytes [pos, end) of log, keeping the buffer. A batch must begin at pos.
func (r *Reader) Reset(log io.ReaderAt, pos, end int64, o Options) {
	r.sc.File = o.Name
	r.sc.MaxBatchBytes = o.MaxBatchBytes
	r.sc.Reset(log, pos, end)
	r.log = log
	r.end = end
	r.opts = o
	r.now = progress{from: o.Base, exact: pos == 0}
	r.pos = pos
	r.rejectable = false
	r.err = nil
	r.bytesRead = 0
}

// Close forgets the file; see [record.Scanner.Close]. The Reader is then ready for [Reader.Reset].
func (r *Reader) Close() {
	r.Reset(nil, 0, 0, Options{})
	r.sc.Close()
}

// Next moves to the next batch. It returns false at the end, at corruption and after an I/O error; see [Reader.Err].
func (r *Reader) Next() bool {
	if r.err != nil {
		return false
	}
	pos := r.sc.End()
	if !r.sc.Next() {
		r.err = r.sc.Err()
		r.errPos = pos
		return false
	}
	h := r.sc.Header()
	if h.Magic < r.now.header.Magic {
		// The last batch may have a corrupt length, because many bytes pass for the header of an older format.
		if _, err := r.VerifyLast(); err != nil {
			r.err = err
			r.errPos = pos
		}
		if r.err != nil {
			return false
		}
	}
	if err := r.check(&h, pos); err != nil {
		r.err = err
		r.errPos = pos
		return false
	}
	r.previous = r.now
	r.pos = pos
	r.rejectable = true
	r.now.header = h
	r.now.from = h.NextOffset()
	r.now.exact = true
	r.now.batches++
	return true
}

// Peek returns the next header without checking it or moving, or false if the bytes there are not a header. It shares
// its read with the following call of Next, and returns only I/O errors.
func (r *Reader) Peek() (record.Header, bool, error) {
	if r.sc.End() >= r.end {
		return record.Header{}, false, nil
	}
	if err := r.sc.Prefetch(record.HeaderSize); err != nil {
		return record.Header{}, false, err
	}
	ahead := r.sc // the header is in the buffer, so the copy does not change it
	ok := ahead.Next()
	return ahead.Header(), ok, IgnoreCorruption(ahead.Err())
}

// check returns an error if the batch that the scanner has just reached is invalid at its position.
func (r *Reader) check(h *record.Header, pos int64) error {
	if offsets := (OffsetRange{From: r.now.from, Limit: r.opts.Limit}); !offsets.Holds(h) {
		return r.corruption(pos, h, offsets.rejectReason(h))
	}
	if r.opts.Checksums {
		good, err := r.sc.ValidCRC()
		if err != nil {
			return err
		}
		if !good {
			return r.corruption(pos, h, WrongChecksum)
		}
	}
	if !r.opts.Gaps || h.BaseOffset == r.now.from {
		return nil
	}
	if following, err := r.sc.Following(); err != nil || Precedes(h.LastOffset, following) {
		return err
	}
	if wrong, err := r.followsFalseGap(h, pos, &r.now); err != nil || !wrong {
		return err
	}
	return r.corruption(pos, h, falseGapReason(h))
}

// followsFalseGap applies [FalseGap] to the batch h at pos. before is the state of the reader before that batch.
func (r *Reader) followsFalseGap(h *record.Header, pos int64, before *progress) (bool, error) {
	if h.BaseOffset <= before.from {
		return false, nil
	}
	wrong, err := FalseGap(r.log, h, before.from, pos+int64(h.SizeBytes), r.end)
	if !wrong || before.exact {
		return wrong, err
	}
	// The reader began at h. Only the earlier batches show whether h is too high or its successor too low.
	var earlier Reader
	earlier.Reset(r.log, 0, pos, Options{Base: r.opts.Base, Limit: r.opts.Limit})
	for more := true; more; {
		more = earlier.Next() || earlier.SkipCorruption()
	}
	if err := IgnoreCorruption(earlier.err); err != nil {
		return false, err
	}
	return r.followsFalseGap(h, pos, &earlier.now)
}

func falseGapReason(h *record.Header) string {
	return fmt.Sprintf("offsets %d to %d are out of order with the adjacent batches", h.BaseOffset, h.LastOffset)
}

func (r *Reader) corruption(pos int64, h *record.Header, reason string) error {
	return &record.CorruptError{File: r.opts.Name, Pos: pos, Offset: h.BaseOffset, Reason: reason}
}

// Reject declares the current batch corrupt. The reader is then in the same state as if Next had stopped there.
func (r *Reader) Reject(reason string) {
	if !r.rejectable {
		panic("batchlog: Reject without a current batch in " + r.opts.Name)
	}
	r.err = r.corruption(r.pos, &r.now.header, reason)
	r.errPos = r.pos
	r.now = r.previous
	r.rejectable = false
}

// VerifyLast verifies the checksum of the last batch that Next accepted, and rejects the batch if it is wrong.
func (r *Reader) VerifyLast() (rejected bool, err error) {
	if r.opts.Checksums || !r.rejectable {
		return false, nil
	}
	var sc record.Scanner
	sc.Reset(r.log, r.pos, r.pos+int64(r.now.header.SizeBytes))
	if !sc.Next() {
		return false, IgnoreCorruption(sc.Err())
	}
	if good, err := sc.ValidCRC(); err != nil || good {
		return false, err
	}
	r.Reject(WrongChecksum)
	return true, nil
}

// LocateCorruption finds the true start of the corruption at which Next stopped, and updates Err and End. The
// corruption begins with the previous batch if its length is wrong, so that Next has looked for a header in the wrong
// place, or if its base offset is too high, so that Next has rejected a good batch.
func (r *Reader) LocateCorruption() error {
	if r.pos+int64(r.now.header.SizeBytes) != r.errPos { // the last good batch is not adjacent
		return nil
	}
	if _, err := r.VerifyLast(); err != nil || !r.rejectable || r.opts.Gaps {
		return err
	}
	falseGap, err := r.followsFalseGap(&r.now.header, r.pos, &r.previous)
	if falseGap {
		r.Reject(falseGapReason(&r.now.header))
	}
	return err
}

// SkipCorruption moves past the corruption at which Next stopped, so that Next returns the first good batch after it.
// It returns false if Next did not stop at corruption, if no good batch follows, or after an I/O error; see
// [Reader.Err].
func (r *Reader) SkipCorruption() bool {
	if AsCorruption(r.err) == nil {
		return false
	}
	if err := r.LocateCorruption(); err != nil {
		r.err = err
		return false
	}
	next, found, err := r.Search().After(r.errPos)
	if err != nil {
		r.err = err
		return false
	}
	if found {
		r.Resume(next.Pos, r.end)
	}
	return found
}

// Search returns a search for a batch that may follow the batches read so far.
func (r *Reader) Search() Search {
	return Search{Log: r.log, End: r.end, Base: r.opts.Base, Offsets: OffsetRange{From: r.now.from, Limit: r.opts.Limit}}
}

// Resume clears Err and continues with the bytes [pos, end). Unlike Reset, it remembers the batches read so far.
func (r *Reader) Resume(pos, end int64) {
	r.bytesRead += r.sc.BytesRead()
	r.sc.Reset(r.log, min(pos, end), end)
	r.end = end
	r.err = nil
}

// Expect sets the lowest offset that the next batch may have, for a reader that has not seen the earlier batches.
func (r *Reader) Expect(from int64) {
	r.now.from = max(r.now.from, from)
	r.now.exact = true
}

// NextOffset returns the lowest offset that the next batch may have. If the reader began in the middle of the file
// and has seen no batch yet, that is merely the base offset of the segment, and exact is false.
func (r *Reader) NextOffset() (offset int64, exact bool) { return r.now.from, r.now.exact }

// Err returns why Next stopped: nil at the end, a *record.CorruptError at corruption, or an I/O error.
func (r *Reader) Err() error { return r.err }

// End returns the position of the next batch to read or, if Next stopped at corruption, of the corruption.
func (r *Reader) End() int64 {
	if r.err != nil {
		return r.errPos
	}
	return r.sc.End()
}

// Header returns the header of the current batch or, after Next returned false, of the last good one.
func (r *Reader) Header() record.Header { return r.now.header }

// Pos returns the position of the current batch.
func (r *Reader) Pos() int64 { return r.pos }

// Batch loads the current batch; see [record.Scanner.Batch].
func (r *Reader) Batch() ([]byte, error) { return r.sc.Batch() }

// Scanner gives access to the bytes of the current batch without loading all of them. The caller must not move it.
func (r *Reader) Scanner() *record.Scanner { return &r.sc }

// Batches returns the number of good batches since Reset.
func (r *Reader) Batches() int { return r.now.batches }

// BytesRead returns the number of bytes read since Reset, not counting the reads that examine gaps and corruption.
func (r *Reader) BytesRead() int64 { return r.bytesRead + r.sc.BytesRead() }
