package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestOrders(t *testing.T) {
	type item struct{ key, position int }
	byKey := func(a, b item) int { return a.key - b.key }
	random := rand.New(rand.NewPCG(1, 2))
	var items []item
	for n := range 100 {
		want := slices.SortedStableFunc(slices.Values(items), byKey)
		if got := Collect(slices.Values(items), byKey); slices.CompareFunc(got, want, byKey) != 0 {
			t.Fatalf("Collect: got %v, want the keys of %v", got, want)
		}
		got := slices.Clone(items)
		if StableBy(got, byKey); !slices.Equal(got, want) {
			t.Fatalf("StableBy: got %v, want %v", got, want)
		}
		items = append(items, item{random.IntN(10), n})
	}
}
