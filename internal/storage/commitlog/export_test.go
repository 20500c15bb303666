package commitlog

import (
	"testing"

	"tidemark/internal/storage/filter"
)

// Sample returns all cases or, with -short, every n-th case.
func Sample[T any](n int, cases []T) []T {
	if !testing.Short() {
		return cases
	}
	var some []T
	for i := 0; i < len(cases); i += n {
		some = append(some, cases[i])
	}
	return some
}

// EachStretch is [Reader.EachCandidate] for the timestamps [earliest, latest] and the offsets [from, to).
func (r *Reader) EachStretch(earliest, latest, from, to int64, fn func(Stretch) error) error {
	_, err := r.EachCandidate(CandidateQuery{Filter: filter.Filter{From: from, To: to, Earliest: earliest,
		Latest: latest}}, fn)
	return err
}
