package ordered

import (
	"cmp"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestTreeAgainstMap applies random sets and deletes to a tree and to a map, and
// checks order, size, balance, and that earlier versions of the tree stay as
// they were.
func TestTreeAgainstMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tr := New[int, int](cmp.Compare[int])
		model := map[int]int{}
		kept, keptModel := tr, maps.Clone(model)
		for i := range rapid.IntRange(0, 200).Draw(t, "operations") {
			key := rapid.IntRange(0, 40).Draw(t, "key")
			if rapid.IntRange(0, 2).Draw(t, "kind") == 0 {
				tr = Delete(tr, key)
				delete(model, key)
			} else {
				tr = Set(tr, key, i)
				model[key] = i
			}
			if rapid.IntRange(0, 9).Draw(t, "keep") == 0 {
				kept, keptModel = tr, maps.Clone(model)
			}
			checkTree(t, tr, model)
			checkSearches(t, tr, key+i%3-1)
		}
		checkDiff(t, kept, tr)
		checkTree(t, kept, keptModel)
	})
}

func checkTree(t *rapid.T, tr Map[int, int], model map[int]int) {
	if got := maps.Collect(All(tr)); !maps.Equal(got, model) {
		t.Fatalf("tree holds %v, want %v", got, model)
	}
	if Len(tr) != len(model) {
		t.Fatalf("len %d, want %d", Len(tr), len(model))
	}
	var keys []int
	for k := range All(tr) {
		keys = append(keys, k)
	}
	if !slices.IsSorted(keys) {
		t.Fatalf("keys out of order: %v", keys)
	}
	checkBalance(t, tr.root)
}

func checkBalance(t *rapid.T, n *node[int, int]) int32 {
	if n == nil {
		return 0
	}
	l, r := checkBalance(t, n.left), checkBalance(t, n.right)
	if l-r > 1 || r-l > 1 || n.height != 1+max(l, r) {
		t.Fatalf("node %d: heights %d and %d, recorded %d", n.key, l, r, n.height)
	}
	return n.height
}

func TestTreeStopsEarly(t *testing.T) {
	tr := New[int, int](cmp.Compare[int])
	for i := range 10 {
		tr = Set(tr, i, i)
	}
	seen := 0
	for k := range All(tr) {
		seen++
		if k == 3 {
			break
		}
	}
	if seen != 4 {
		t.Fatalf("saw %d keys after a break at the fourth", seen)
	}
}

func checkSearches(t *rapid.T, tr Map[int, int], key int) {
	all := maps.Collect(All(tr))
	floor, found := 0, false
	for k := range All(tr) {
		if k <= key {
			floor, found = k, true
		}
	}
	if k, v, ok := Floor(tr, key); k != floor || ok != found || ok && v != all[k] {
		t.Fatalf("floor of %d in %v: %d, %v", key, all, k, ok)
	}
	maps.DeleteFunc(all, func(k, _ int) bool { return k < key })
	if got := maps.Collect(From(tr, key)); !maps.Equal(got, all) {
		t.Fatalf("from %d: %v, want %v", key, got, all)
	}
}

func checkDiff(t *rapid.T, before, after Map[int, int]) {
	var want [2][]int
	for i, pair := range [][2]Map[int, int]{{before, after}, {after, before}} {
		for k, v := range All(pair[0]) {
			if other, ok := Get(pair[1], k); !ok || other != v {
				want[i] = append(want[i], v)
			}
		}
	}
	if removed, added := Diff(before, after); !slices.Equal(removed, want[0]) || !slices.Equal(added, want[1]) {
		t.Fatalf("removed %v and added %v, want %v", removed, added, want)
	}
}

func TestDiffSkipsWhatIsShared(t *testing.T) {
	comparisons := 0
	before := New[int, int](func(a, b int) int {
		comparisons++
		return cmp.Compare(a, b)
	})
	for i := range 20_000 {
		before = Set(before, 2*i, i)
	}
	after := Delete(Set(before, 777, -1), 30_000)
	comparisons = 0
	if removed, added := Diff(before, after); len(removed) != 1 || len(added) != 1 || comparisons > 200 {
		t.Errorf("removed %v and added %v after %d comparisons", removed, added, comparisons)
	}
}
