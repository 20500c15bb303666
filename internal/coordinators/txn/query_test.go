package txn

import (
	"testing"
)

func TestListFilters(t *testing.T) {
	m := shardIn(t, Ongoing, firstProducer).m
	matching := func(pattern string) Filter {
		compiled, err := CompilePattern(pattern)
		if err != nil {
			t.Fatal(err)
		}
		return Filter{Pattern: compiled}
	}
	for want, filters := range [][]Filter{
		0: {{States: []State{Empty}}, {OnlyStates: true}, {ProducerIDs: []int64{7}}, {MinDurationMs: 100}, matching("x?")},
		1: {{}, {States: []State{Ongoing}}, {ProducerIDs: []int64{7, 1000}}, {MinDurationMs: 99}, matching("t.*")},
	} {
		for _, f := range filters {
			if got := m.List(f, 100); len(got) != want {
				t.Errorf("%+v lists %v, want %d", f, got, want)
			}
		}
	}
}
