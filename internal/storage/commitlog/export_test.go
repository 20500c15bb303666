package commitlog

import (
	"tidemark/internal/storage/search/filter"
)

// EachStretch is [Reader.EachCandidate] for the timestamps [earliest, latest] and the offsets [from, to).
func (r *Reader) EachStretch(earliest, latest, from, to int64, fn func(Stretch) error) error {
	_, err := r.EachCandidate(CandidateQuery{Filter: filter.Filter{From: from, To: to, Earliest: earliest,
		Latest: latest}}, fn)
	return err
}
