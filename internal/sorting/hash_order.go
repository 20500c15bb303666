package sorting

import "cmp"

// HashOrder sorts distinct items from the order of their insertion into the order in which a java.util.HashMap lists
// them. hash is their hashCode. capacity is the initial capacity of the map, 0 for Java's default.
func HashOrder[T any](items []T, capacity int, hash func(T) uint32) {
	if capacity == 0 {
		capacity = 16
	}
	size := 1
	for size < capacity || 4*len(items) > 3*size {
		size *= 2
	}
	bucket := func(item T) uint32 {
		h := hash(item)
		return (h ^ h>>16) & uint32(size-1)
	}
	StableBy(items, func(a, b T) int { return cmp.Compare(bucket(a), bucket(b)) })
}
