package segment

import (
	"math"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/batchlog"
)

// verifiedState records which parts of the log the first scrub can skip: each batch there either had the right checksum
// or is known to be corrupt. Reads do not rely on it, because the disk can corrupt a batch at any time.
type verifiedState struct {
	mu      locks.Mutex
	prefix  int64       // the bytes before this position are verified
	ownFrom int64       // if positive, this process has appended the bytes from here on
	all     atomic.Bool // the whole log is verified
}

// Verified reports whether every batch had the right checksum or is known to be corrupt.
func (s *Segment) Verified() bool { return s.verified.all.Load() }

// Verify checks the batches that begin in [pos, upTo), and records any corruption. It returns upTo, or the start of the
// first corruption. A batch must begin at pos, and no batch may reach past end.
func (s *Segment) Verify(pos, upTo, end int64) (int64, error) {
	sc := s.scan(pos, end, scanOptions{checksums: true, gaps: true})
	defer sc.close()
	sc.readTo(upTo)
	if err := sc.ioErr(); err != nil {
		return pos, err
	}
	s.setVerified(pos, sc.End())
	return s.knownCorruption().goodUntil(pos, upTo), nil
}

// verifiedPrefix returns the position before which the log is verified.
func (s *Segment) verifiedPrefix() int64 {
	s.verified.mu.Lock()
	defer s.verified.mu.Unlock()
	return s.verified.prefix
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

// setAllVerified declares an inactive segment verified. Even an empty log needs a range that is not empty.
func (s *Segment) setAllVerified(size int64) { s.setVerified(0, max(size, 1)) }

// setVerified records a verified range, if it extends the prefix or has no end.
func (s *Segment) setVerified(from, to int64) {
	if from >= to {
		return
	}
	v := &s.verified
	v.mu.Lock()
	defer v.mu.Unlock()
	if from <= v.prefix {
		v.prefix = max(v.prefix, to)
	} else if to == math.MaxInt64 {
		v.ownFrom = from
	}
	size := s.size.Load()
	if 0 < v.ownFrom && v.ownFrom <= v.prefix {
		v.prefix = math.MaxInt64
	}
	if v.prefix == math.MaxInt64 || !s.active.Load() && 0 <= size && size <= v.prefix {
		v.all.Store(true)
	}
}
