package timeline

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// TestTallyFillsBars compares a tally with a direct count, for time ranges that make it widen its cells.
func TestTallyFillsBars(t *testing.T) {
	const start = 1_790_000_000_000
	rng := rand.New(rand.NewPCG(1, 2))
	kathmandu, odd := time.FixedZone("", 5*3600+45*60), time.FixedZone("", 44*60+30)
	for _, c := range []struct {
		span, step int64
		zone       *time.Location
		fits       bool
	}{
		{10 * Second, -1, odd, true},
		{10 * Minute, -1, kathmandu, true},
		{400 * Day, -1, kathmandu, true},
		{Hour, 1700, time.UTC, true},
		{400 * Day, -1, odd, false},
		{9000 * Day, -1, time.UTC, false},
	} {
		tally := NewTally(c.step, start+c.span)
		samples := make([]Sample, 2*maxCells)
		for i := range samples {
			samples[i] = Sample{start + rng.Int64N(c.span), 1, rng.Int64N(100)}
		}
		for log := range slices.Chunk(samples, 3*maxCells/2) {
			own := tally.EmptyCopy()
			for _, s := range log {
				own.Add(s)
			}
			tally.Merge(own)
		}
		first, last := tally.TimeRange()
		if c.step < 0 {
			c.step = Step(last+1-first, 30)
		}
		got := NewBars(first, last+1, c.step, c.zone)
		want := slices.Clone(got)
		for _, s := range samples {
			if c.fits {
				AddSample(want, s)
			}
		}
		if fits := tally.AddTo(got); fits != c.fits || !slices.Equal(got, want) || len(tally.cells) > maxCells {
			t.Errorf("%+v: fits %v with %d cells, or the bars differ", c, fits, len(tally.cells))
		}
	}
}
