package segment

import (
	"fmt"
	"strings"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// reasonEpoch begins each result of [Segment.EpochProblem].
const reasonEpoch = "leader epoch"

// EpochProblem returns why the leader epoch of the batch h at pos is corrupt, or "". end is the length of the log.
//
// No checksum covers that field, or the leader epoch checkpoint. If the two disagree, the batch counts as corrupt only
// if each of its neighbors in the segment agrees with the checkpoint or is out of order with it. If its epoch equals or
// lies between theirs, the checkpoint may just as well be wrong, so that counts only with [Env.StrictEpochs].
//
// For example, if the checkpoint gives three batches the epoch 5 and they have 5, 9, 5, the second is corrupt. If it
// gives them 5, 5, 6 and they have 5, 6, 6, the checkpoint may merely have the wrong start for epoch 6.
func (s *Segment) EpochProblem(h record.Header, pos, end int64) string {
	if s.matchesEpochCache(&h) {
		return ""
	}
	if s.env.EpochMismatch != nil {
		s.env.EpochMismatch()
	}
	after, hasAfter, err := s.headerAt(pos+int64(h.SizeBytes), end)
	if err != nil || hasAfter && !s.matchesEpochCache(&after) && h.LeaderEpoch <= after.LeaderEpoch {
		return ""
	}
	before, hasBefore := s.headerBefore(h.BaseOffset, pos)
	if hasBefore && !s.matchesEpochCache(&before) && before.LeaderEpoch <= h.LeaderEpoch {
		return ""
	}
	equalsNeighbor := hasBefore && before.LeaderEpoch == h.LeaderEpoch || hasAfter && after.LeaderEpoch == h.LeaderEpoch
	liesBetween := hasBefore && hasAfter && before.LeaderEpoch <= h.LeaderEpoch && h.LeaderEpoch <= after.LeaderEpoch
	if (equalsNeighbor || liesBetween) && (s.env.StrictEpochs == nil || !s.env.StrictEpochs()) {
		return ""
	}
	return fmt.Sprintf(reasonEpoch+" %d should be %d", h.LeaderEpoch, s.env.EpochAt(h.BaseOffset))
}

// matchesEpochCache is also true if the batch or the cache has no epoch, or if the segment has left the log, whose
// offsets may have other records by now.
func (s *Segment) matchesEpochCache(h *record.Header) bool {
	if s.env.EpochAt == nil || h.Magic < 2 || h.LeaderEpoch == -1 {
		return true
	}
	want := s.env.EpochAt(h.BaseOffset)
	return want < 0 || want == h.LeaderEpoch || s.Deleted() || s.isReplaced()
}

// headerBefore returns the header of the batch before the one with the given base offset and position.
func (s *Segment) headerBefore(offset, pos int64) (record.Header, bool) {
	sc, err := s.trySeek(offset-1, pos, scanOptions{skipCorruption: true})
	if err != nil {
		return record.Header{}, false
	}
	defer sc.close()
	for sc.Next() {
		if sc.End() == pos {
			return sc.Header(), true
		}
	}
	return record.Header{}, false
}

// checkEpoch rejects the scanner's batch and returns false if its leader epoch is corrupt.
func (sc *scanner) checkEpoch() bool {
	if !sc.opts.checksums && !sc.opts.epochs {
		return true
	}
	problem := sc.s.EpochProblem(sc.Header(), sc.Pos(), sc.end)
	if problem == "" {
		return true
	}
	if sc.opts.mayBeTorn { // after a crash, the checkpoint may lack the epoch of the last batch
		if _, followed, _ := sc.s.headerAt(sc.End(), sc.end); !followed {
			return true
		}
	}
	sc.Reject(problem)
	return false
}

// HeaderOf returns the header of the batch that [Segment.Find] locates, even if its leader epoch counts as corrupt. It
// returns false after other corruption, and only I/O errors.
func (s *Segment) HeaderOf(offset, end int64) (record.Header, bool, error) {
	at, found, err := s.Find(offset, end)
	if found && err == nil {
		return s.headerAt(at.Pos, end)
	}
	for _, c := range s.knownCorruption() {
		if c.From <= offset && offset < c.To {
			h, ok := s.rejectedForEpoch(c)
			return h, ok, nil
		}
	}
	return record.Header{}, false, batchlog.IgnoreCorruption(err)
}

// rejectedForEpoch returns the header of a corrupt range that is one batch with an unexpected leader epoch.
func (s *Segment) rejectedForEpoch(c Corruption) (record.Header, bool) {
	if !strings.HasPrefix(c.Err.Reason, reasonEpoch) {
		return record.Header{}, false
	}
	h, ok, _ := s.headerAt(c.Pos, c.End)
	return h, ok && c.Pos+int64(h.SizeBytes) == c.End
}

// RetryEpochs forgets the corruption that was only a mistake of the epoch cache, after that has been corrected. It
// leaves transactional batches to a repair, because the state of their transactions may have been derived without them.
func (s *Segment) RetryEpochs() error {
	var intact []int64
	for _, c := range s.knownCorruption() {
		if h, ok := s.rejectedForEpoch(c); ok && s.matchesEpochCache(&h) && !h.IsTransactional() {
			intact = append(intact, c.Pos)
		}
	}
	if len(intact) == 0 {
		return nil
	}
	return s.reindex(intact, "the leader epochs were corrected")
}
