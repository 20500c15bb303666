// Package sorting sorts like package slices, with one copy of the algorithm for all element types. The compiler copies
// slices.SortFunc for each struct type, which adds about 20 KB to the binary every time. Use slices where speed
// matters, and for pointers, strings and integers, whose copies exist already.
package sorting

import (
	"iter"
	"slices"
	"sort"
)

// By works like [slices.SortFunc].
func By[E any](s []E, compare func(a, b E) int) {
	if len(s) > 1 { // the call allocates
		sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
	}
}

// StableBy works like [slices.SortStableFunc].
func StableBy[E any](s []E, compare func(a, b E) int) {
	if len(s) > 1 {
		sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
	}
}

// Collect works like [slices.SortedFunc].
func Collect[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	s := slices.Collect(seq)
	By(s, compare)
	return s
}
