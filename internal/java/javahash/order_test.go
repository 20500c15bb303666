package javahash

import (
	"slices"
	"testing"
)

// Of 16 buckets, 33, 1 and 17 share the second. 65 538 is in the fourth, because Java folds the upper half in.
func TestOrderHashesOnce(t *testing.T) {
	items, calls := []uint32{65_538, 33, 15, 1, 2, 17, 16}, 0
	Order(items, 0, func(n uint32) uint32 {
		calls++
		return n
	})
	if want := []uint32{16, 33, 1, 17, 2, 65_538, 15}; !slices.Equal(items, want) || calls != len(want) {
		t.Errorf("got %v after %d hashes, want %v after one for each", items, calls, want)
	}
}
