package segment

import (
	"fmt"

	"tidemark/record"
)

// hasDoubtfulTimestamp reports whether the largest timestamp of a batch is below its first one, or is missing in a log
// with leader epochs. A lookup verifies such a batch instead of skipping it.
func (s *Segment) hasDoubtfulTimestamp(h *record.Header) bool {
	if h.Magic == 0 {
		return s.env.EpochAt != nil && s.env.EpochAt(h.BaseOffset) >= 0
	}
	return h.MaxTimestamp < h.BaseTimestamp && h.TimestampType() == record.CreateTime && !h.HasDeleteHorizon()
}

// confirmHeader checks the base offset and the leader epoch of the batch with the result, which its checksum does not
// cover. expected is its base offset if the log has no gap there, or -1 if an index entry has confirmed it. The error
// is errRestart after new corruption.
func (s *Segment) confirmHeader(h *record.Header, pos, end, expected int64) error {
	if expected < 0 {
		expected = h.BaseOffset
	}
	if h.Magic < 2 || h.BaseOffset == expected && s.matchesEpochCache(h) {
		return nil
	}
	countBefore := s.content.load().corruptionCount
	sc := s.scan(pos, end, scanOptions{gaps: true, epochs: true, skipCorruption: true})
	defer sc.close()
	sc.Expect(expected)
	for sc.End() <= pos && sc.next() {
		if sc.End() == end { // no later batch can contradict this one
			if written, active := s.writtenEnd(); active && written.pos >= end && sc.Header().LastOffset >= written.next {
				sc.rejectBeyond(written.next)
			}
		}
	}
	if s.content.load().corruptionCount > countBefore {
		return errRestart
	}
	return sc.ioErr()
}

// rejectBeyond rejects the current batch because it reaches the log end offset.
func (sc *scanner) rejectBeyond(end int64) {
	sc.Reject(fmt.Sprintf("last offset %d is beyond the log end offset %d", sc.Header().LastOffset, end))
}
