package segment

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/batchlog"
)

// verifiedState records which parts of the log the first scrub can skip: each batch there either had the right checksum
// or is known to be corrupt. Reads do not rely on it, because the disk can corrupt a batch at any time.
type verifiedState struct {
	mu    locks.Mutex
	spans []span      // sorted, with gaps between them
	all   atomic.Bool // the whole log is verified, so readers need not take mu
}

// span is the byte range [from, to).
type span struct{ from, to int64 }

// maxSpans limits the memory of a segment that is read at scattered places. The shortest spans are forgotten first, and
// are simply checked again.
const maxSpans = 64

// Verified reports whether every batch had the right checksum or is known to be corrupt.
func (s *Segment) Verified() bool { return s.verified.all.Load() }

// Verify checks the checksums of the batches that begin in [pos, upTo), unless they are verified already, and records
// any corruption. It returns the position up to which the bytes may be served: upTo, or the start of the first
// corruption. A batch must begin at pos, and no batch may reach past end.
func (s *Segment) Verify(pos, upTo, end int64) (int64, error) {
	if !s.verified.all.Load() {
		stop, err := s.verify(pos, upTo, end)
		if err != nil {
			return pos, err
		}
		upTo = min(upTo, stop)
	}
	return s.knownCorruption().goodUntil(pos, upTo), nil
}

// verify returns upTo or, if the log ends in corruption, the start of that corruption.
func (s *Segment) verify(pos, upTo, end int64) (int64, error) {
	start := s.verifiedTo(pos)
	if start >= upTo {
		return upTo, nil
	}
	sc := s.scan(start, end, scanOptions{checksums: true, gaps: true})
	defer sc.close()
	sc.readTo(upTo)
	if err := sc.ioErr(); err != nil {
		return start, err
	}
	s.setVerified(start, sc.End())
	if sc.Err() == nil {
		return upTo, nil
	}
	return max(sc.End(), pos), nil
}

// verifiedTo returns the end of the verified span that contains pos, or pos if there is none.
func (s *Segment) verifiedTo(pos int64) int64 {
	s.verified.mu.Lock()
	defer s.verified.mu.Unlock()
	for _, one := range s.verified.spans {
		if one.from <= pos && pos < one.to {
			return one.to
		}
	}
	return pos
}

// checksumOK verifies the checksum of the scanner's batch, unless the batch is fresh.
func (s *Segment) checksumOK(sc *scanner) (bool, error) {
	if s.isFresh(sc.Pos()) {
		return true, nil
	}
	if sc.Header().SizeBytes <= readOnceBytes {
		if _, err := sc.Batch(); batchlog.IgnoreCorruption(err) != nil { // ValidCRC below detects corruption
			return false, err
		}
	}
	return sc.Scanner().ValidCRC()
}

// readOnceBytes is the size up to which a batch stays in memory between its checksum and its decoding. A larger one,
// which needs a raised max.message.bytes, is read twice in pieces.
const readOnceBytes = 2 << 20

// setVerifiedFrom declares all future appends from pos on verified, because the log verifies batches before it writes
// them.
func (s *Segment) setVerifiedFrom(pos int64) { s.setVerified(pos, math.MaxInt64) }

// setAllVerified declares an inactive segment verified. Even an empty log needs a span that is not empty.
func (s *Segment) setAllVerified(size int64) { s.setVerified(0, max(size, 1)) }

func (s *Segment) setVerified(from, to int64) {
	if from >= to {
		return
	}
	s.verified.mu.Lock()
	defer s.verified.mu.Unlock()
	all := append(slices.Clone(s.verified.spans), span{from, to})
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	merged := all[:1]
	for _, one := range all[1:] {
		if last := &merged[len(merged)-1]; one.from <= last.to {
			last.to = max(last.to, one.to)
		} else {
			merged = append(merged, one)
		}
	}
	for len(merged) > maxSpans {
		shortest := 0
		for i, one := range merged {
			if one.to-one.from < merged[shortest].to-merged[shortest].from {
				shortest = i
			}
		}
		merged = slices.Delete(merged, shortest, shortest+1)
	}
	s.verified.spans = merged
	s.refreshVerifiedLocked()
}

// refreshVerifiedLocked sets verified.all if one span covers the whole log.
func (s *Segment) refreshVerifiedLocked() {
	if len(s.verified.spans) != 1 || s.verified.spans[0].from != 0 {
		return
	}
	to := s.verified.spans[0].to
	if to == math.MaxInt64 || !s.active.Load() && s.size.Load() >= 0 && to >= s.size.Load() {
		s.verified.all.Store(true)
	}
}
