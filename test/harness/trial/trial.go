// Package trial gives random tests their seed and their size, from two environment variables:
//
//	TIDEMARK_SEED   selects the cases; the default is 1
//	TIDEMARK_SCALE  multiplies their number; the default is 1
//
// A test that has asked for a seed prints both values if it fails. The package imports only the standard library, so
// the tests of every package can use it.
package trial

import (
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const (
	seedVariable  = "TIDEMARK_SEED"
	scaleVariable = "TIDEMARK_SCALE"
)

// Seed returns the seed of this run.
func Seed(t testing.TB) uint64 {
	t.Helper()
	return seedOr(t, 1)
}

// FreshSeed is like [Seed], but picks a random one if the variable is not set.
func FreshSeed(t testing.TB) uint64 {
	t.Helper()
	return seedOr(t, 1+rand.Uint64N(1<<30))
}

// Seeds returns n × [Scale] seeds. They count up from [Seed], so a run that begins with a failed one tries it first.
func Seeds(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	first, count := Seed(t), uint64(n*Scale(t))
	return func(yield func(uint64) bool) {
		for i := range count {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Count returns the number of cases to run: usual, or short with the flag -short.
func Count(usual, short int) int {
	if testing.Short() {
		return short
	}
	return usual
}

// Sample returns all cases or, with -short, every n-th case.
func Sample[T any](n int, cases []T) (some []T) {
	for i := 0; i < len(cases); i += Count(1, n) {
		some = append(some, cases[i])
	}
	return some
}

// Scale returns the factor by which a test multiplies its usual number of cases or rounds.
func Scale(t testing.TB) int {
	t.Helper()
	return int(positive(t, scaleVariable, 1))
}

func seedOr(t testing.TB, fallback uint64) uint64 {
	t.Helper()
	seed, scale := positive(t, seedVariable, fallback), Scale(t)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat this run, set %s=%d %s=%d", seedVariable, seed, scaleVariable, scale)
		}
	})
	return seed
}

// positive rejects 0. A scale of 0 would run no cases, and rapid, which gets the same seed, treats 0 as unset.
func positive(t testing.TB, variable string, fallback uint64) uint64 {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return fallback
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 {
		t.Fatalf("%s is %q; want a whole number above 0", variable, text)
	}
	return n
}
