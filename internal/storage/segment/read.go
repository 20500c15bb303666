package segment

import "tidemark/internal/storage/format/batchlog"

// VerifiedRange is a part of a segment that may be served. Only End is set if the part is empty, or if its batches were
// appended so recently that they need no verification.
type VerifiedRange struct {
	End           int64  // the position at which the part ends
	Bytes         []byte // the content if the segment is remote; a local part is served from the page cache
	Next          int64  // the offset after the last batch that begins in the part
	Transactional bool   // one of the batches may belong to a transaction
}

// extend adds the reader's current batch, which the caller has verified, and the valid batches that are buffered after
// it. upTo and limit bound their positions and offsets.
func (v *VerifiedRange) extend(r *batchlog.Reader, upTo, limit int64) error {
	currentIsTransactional := r.Header().IsTransactional()
	skippedTransactional, err := r.SkipValid(upTo, limit)
	v.End = min(r.End(), upTo)
	v.Next = r.Header().NextOffset()
	v.Transactional = v.Transactional || currentIsTransactional || skippedTransactional
	return err
}

// maxUnsentBytes is how far Read continues past its range to verify the batch in which the range ends. Receivers
// discard that batch and fetch it again, so a large one would be verified twice.
const maxUnsentBytes = 16 << 10

// Extent takes the length of the .log file and an upper bound for its offsets. It returns the position and the offset
// at which the batches that belong to the log end.
func (s *Segment) Extent(end, next int64) (pos, offset int64, err error) {
	return s.backend.extent(end, next)
}

// Crowded reports whether descriptors are so scarce that a slow reader must not [Segment.Pin] the log.
func (s *Segment) Crowded() bool { return s.env.Files.Crowded() }

// Read verifies the batches in [first.Pos, upTo), records any corruption, and returns the part before it. end and next
// are the position and the offset at which the segment ends.
func (s *Segment) Read(first Location, upTo, end, next int64) (VerifiedRange, error) {
	return s.backend.read(first, upTo, end, next)
}

func (s localSegment) read(first Location, upTo, end, next int64) (VerifiedRange, error) {
	pos := first.Pos
	if upTo = s.knownCorruption().goodUntil(pos, upTo); upTo == pos || s.Fresh(pos) {
		return VerifiedRange{End: upTo}, nil
	}
	out := VerifiedRange{End: pos}
	sc := s.scan(pos, end, scanOptions{gaps: true, epochs: true, skipCorruption: true})
	defer sc.close()
	err := sc.Scanner().Prefetch(int(min(upTo-pos, readAheadBytes)))
	// A batch that does not begin at out.End follows corruption that the scanner has skipped, so the part ends there.
	for err == nil && out.End < upTo && sc.next() && sc.Pos() == out.End {
		h := sc.Header()
		intact := true
		if sc.End() <= upTo+maxUnsentBytes {
			intact, err = sc.Scanner().ValidCRC()
		}
		switch {
		case !intact:
			sc.Reject(batchlog.WrongChecksum)
		case h.LastOffset >= next:
			sc.rejectBeyond(next)
		default:
			err = out.extend(sc.Reader, upTo, next)
		}
	}
	if err == nil {
		err = sc.ioErr()
	}
	if out.End = s.knownCorruption().goodUntil(pos, out.End); err != nil || out.End == pos {
		return VerifiedRange{End: pos}, err
	}
	return out, nil
}
