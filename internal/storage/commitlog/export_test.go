package commitlog

import "testing"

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
