package segment

import (
	"cmp"
	"errors"
	"sync"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

var readers = sync.Pool{New: func() any { return new(batchlog.Reader) }}

func recycle(r *batchlog.Reader) {
	r.Close()
	readers.Put(r)
}

// scanOptions configures a scanner. The zero value reads only headers and stops at corruption.
type scanOptions struct {
	// These add checks.
	checksums bool // verify the checksum of each batch, which reads the whole batch
	gaps      bool // check each gap in the offsets against the following batch
	epochs    bool // check leader epochs; implied by checksums

	// These control what happens at corruption.
	noIndex        bool // the search after corruption must not use the offset index, which may be wrong
	skipCorruption bool // record the corruption, and continue at the next good batch
	// mayBeTorn keeps corruption from being recorded if no good batch follows it. A crash leaves such a tail, and the
	// caller decides how to handle it.
	mayBeTorn bool

	// These control how the log is read.
	pastClip bool          // continue past Segment.clip, the logical end of a remote segment
	noAdvice bool          // do not prefetch with fadvise, because the scan is too short to pay for the system call
	whole    bool          // the caller reads every header up to the end, so large reads waste nothing
	log      *StableReader // if not nil, the scan reads through it, and fails if bytes change between two reads
	hint     index.Hint    // where seek should look in the offset index
	// intervals is the number of index intervals that a scan from seek usually needs, or 0 if that is unknown.
	intervals int64
}

// scanner reads the good batches of a part of the log. It adds the segment's state to a batchlog.Reader: with
// skipCorruption, it jumps over known corruption, and records new corruption. Move it with next, not with the reader's
// Next.
type scanner struct {
	*batchlog.Reader
	s       *Segment
	opts    scanOptions
	end     int64
	entry   index.OffsetEntry // where seek has started the scan
	decoded int               // batches whose records a timestamp lookup has read
	done    bool
	failure error // an I/O error while reading ahead or skipping corruption
	ahead   int64 // the position up to which readAhead has read
	advised int64 // the position up to which the kernel was asked to prefetch, with fadvise
}

// scan returns a scanner over the bytes [pos, end). A batch must begin at pos. The caller closes the scanner.
func (s *Segment) scan(pos, end int64, o scanOptions) scanner {
	sc := scanner{Reader: readers.Get().(*batchlog.Reader), s: s, end: end}
	sc.restart(pos, o)
	return sc
}

// restart begins a new scan at pos, with the same end.
func (sc *scanner) restart(pos int64, o scanOptions) {
	log := sc.s.Log()
	if o.log != nil {
		log = o.log
	}
	*sc = scanner{Reader: sc.Reader, s: sc.s, opts: o, end: sc.end}
	sc.Reset(log, pos, sc.end, sc.s.batchOptions(o))
}

func (s *Segment) batchOptions(o scanOptions) batchlog.Options {
	limit := cmp.Or(s.limit.Load(), batchlog.NoLimit)
	// In a clipped segment, a corrupt base offset that is too high would look like the clip point.
	gaps := o.gaps || s.clip != batchlog.NoLimit
	return batchlog.Options{Name: s.LogName(), Base: s.base, Limit: limit, Checksums: o.checksums, Gaps: gaps}
}

// close returns the buffer to the pool, which invalidates the batches that were loaded.
func (sc *scanner) close() {
	recycle(sc.Reader)
	sc.Reader = nil
}

// reserve waits for the memory to load the current batch; see [record.Scanner.Reserve]. Release it before calling next.
func (sc *scanner) reserve() (release func()) { return sc.Scanner().Reserve(sc.s.env.BatchMemory) }

// next moves to the next good batch and reports whether there is one.
func (sc *scanner) next() bool {
	for !sc.done {
		if sc.skipKnownCorruption() {
			continue
		}
		if sc.failure = cmp.Or(sc.adviseMore(), sc.readAhead()); sc.failure != nil {
			sc.done = true
			break
		}
		if sc.Next() && sc.checkEpoch() {
			sc.done = !sc.opts.pastClip && sc.Header().LastOffset >= sc.s.clip
			return !sc.done
		}
		skipped := false
		if sc.opts.skipCorruption && batchlog.AsCorruption(sc.Err()) != nil {
			skipped, sc.failure = sc.skipNewCorruption()
		}
		sc.done = !skipped
	}
	return false
}

const (
	// Up to closeBatchBytes, copying a batch costs less than a separate system call for the next header.
	closeBatchBytes = 4 << 10
	readAheadBytes  = 64 << 10
)

// readAhead fetches the headers of many small batches with one read. A marker is small even among large batches.
func (sc *scanner) readAhead() error {
	if !sc.opts.whole {
		return nil
	}
	prefetched := sc.End()+record.HeaderSize <= sc.ahead
	atEnd := sc.End() >= sc.end
	if prefetched || atEnd || sc.Err() != nil {
		return nil
	}
	afterSmallData := sc.Batches() != 0 && sc.Header().SizeBytes <= closeBatchBytes && !new(sc.Header()).IsControl()
	if !afterSmallData {
		return nil
	}
	sc.ahead = sc.End() + readAheadBytes
	return sc.Scanner().Prefetch(readAheadBytes)
}

// advanceTo moves to the next batch whose last offset is at least offset, and reports whether there is one.
func (sc *scanner) advanceTo(offset int64) bool {
	for sc.next() {
		if sc.Header().LastOffset >= offset {
			return true
		}
	}
	return false
}

// readTo reads batches until one ends at or after pos, or until none is left.
func (sc *scanner) readTo(pos int64) {
	for more := true; more && sc.End() < pos; {
		more = sc.next()
	}
}

// Err returns why next stopped: nil at the end, a *record.CorruptError at corruption with no good batch after it, or an
// I/O error. Without skipCorruption, it also returns corruption that has good batches after it.
func (sc *scanner) Err() error {
	if sc.failure != nil {
		return sc.failure
	}
	return sc.Reader.Err()
}

// ioErr is like Err, but for callers that treat a corrupt tail as the end of the log.
func (sc *scanner) ioErr() error { return batchlog.IgnoreCorruption(sc.Err()) }

// offsetAfterLast returns the offset after the last good batch, or the base offset if there was none.
func (sc *scanner) offsetAfterLast() int64 {
	if sc.Batches() == 0 {
		return sc.s.base
	}
	return sc.Header().NextOffset()
}

// headerAt reads the header at pos. It returns false if the bytes there are not a header.
func (s *Segment) headerAt(pos, end int64) (record.Header, bool, error) {
	if pos < 0 || pos >= end {
		return record.Header{}, false, nil
	}
	h, err := batchlog.HeaderAt(s.Log(), pos, end)
	if errors.Is(err, record.ErrShort) {
		return h, false, nil
	}
	return h, err == nil, batchlog.IgnoreCorruption(err)
}
