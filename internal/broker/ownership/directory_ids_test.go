package ownership

import (
	"testing"

	"tidemark/internal/kafka"
)

func TestBestIDDoesNotDependOnMapOrder(t *testing.T) {
	a, b, c := kafka.UUID{1}, kafka.UUID{2}, kafka.UUID{3}
	for range 100 {
		if got := bestID(map[kafka.UUID]int{a: 0, b: 0, c: 2}); got != c {
			t.Fatalf("got %v, want %v", got, c)
		}
		if got := bestID(map[kafka.UUID]int{a: 2, b: 2, c: 0}); got == a || got == b || got == c {
			t.Fatalf("got %v for a tie, want a new id", got)
		}
	}
}
