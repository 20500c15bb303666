package commitlog

import (
	"slices"
	"testing"

	"tidemark/test/harness/must"
)

// TestLegacyOffsetsOfLog takes the times of the files.
func TestLegacyOffsetsOfLog(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	for i := range int64(3) {
		w.nowMs = 1_700_000_000_000 + i*1000
		_, err := w.append(0, -1, []row{{ts: 5, value: "a"}, {ts: 6, value: "b"}})
		must.Succeed(t, err)
		if i < 2 {
			must.Succeed(t, w.log.Roll())
		}
	}
	for ts, want := range map[int64][]int64{
		legacyLatest:      {6, 4, 2, 0},
		legacyEarliest:    {0},
		1_699_999_999_999: {},
		1_700_000_000_000: {0},
		1_700_000_001_500: {2, 0},
		1_700_000_002_000: {6, 4, 2, 0},
	} {
		got, err := w.log.LegacyOffsets(ts, 10, 6)
		must.Succeed(t, err)
		if !slices.Equal(got, want) {
			t.Errorf("%d: got %v, want %v", ts, got, want)
		}
	}
	must.Succeed(t, w.log.Abandon())
}
