package trial

import (
	"fmt"
	"slices"
	"testing"
)

func TestSeeds(t *testing.T) {
	for _, c := range []struct {
		seed, scale string
		want        []uint64
	}{
		{"", "", []uint64{1, 2}},
		{"7", "", []uint64{7, 8}},
		{"7", "2", []uint64{7, 8, 9, 10}},
	} {
		t.Setenv(seedVariable, c.seed)
		t.Setenv(scaleVariable, c.scale)
		if got := slices.Collect(Seeds(t, 2)); !slices.Equal(got, c.want) {
			t.Errorf("seed %q, scale %q: got %v, want %v", c.seed, c.scale, got, c.want)
		}
	}
}

// failedTest is a test that has failed, and keeps what it logs.
type failedTest struct {
	testing.TB
	log string
}

func (f *failedTest) Failed() bool                    { return true }
func (f *failedTest) Cleanup(cleanup func())          { cleanup() }
func (f *failedTest) Logf(format string, args ...any) { f.log += fmt.Sprintf(format, args...) }

func TestFailureSaysHowToRepeat(t *testing.T) {
	t.Setenv(seedVariable, "")
	t.Setenv(scaleVariable, "3")
	failed := &failedTest{TB: t}
	seed := FreshSeed(failed)
	if want := fmt.Sprintf("to repeat this run, set TIDEMARK_SEED=%d TIDEMARK_SCALE=3", seed); failed.log != want {
		t.Errorf("got %q, want %q", failed.log, want)
	}
	t.Setenv(seedVariable, fmt.Sprint(seed))
	if again := FreshSeed(t); again != seed {
		t.Errorf("got seed %d, want %d", again, seed)
	}
}
