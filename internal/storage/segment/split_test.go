package segment

import (
	"math"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
)

func TestWideSegmentIsServedAndSplitOnlyIfIntact(t *testing.T) {
	const last = 100 + math.MaxInt32 // the last offset that an index entry can store
	s := written(t, 0)
	for i, offset := range []int64{100, last, last + 1, last + 2} {
		_, err := s.files().log.WriteAt(sized(t, offset, 600, int64(i)), sizeOf(t, s))
		must.Succeed(t, err)
		s = reopen(s)
		wantFound(t, s, int64(i), offset)
		for _, next := range []int64{0, offset + 1} {
			if wide, err := (Recovering{s}).HasOverflow(next); wide != (offset > last) || err != nil {
				t.Errorf("up to offset %d: wide %v, %v", offset, wide, err)
			}
		}
	}
	if got, err := (Recovering{s}).Parts(); !slices.Equal(got, []Part{{100, 0, 1200}, {last + 1, 1200, 2400}}) {
		t.Errorf("parts %v, %v", got, err)
	}
	corrupt(t, s, layout.Log, flip(2300))
	if got, err := (Recovering{s}).Parts(); got != nil || err != nil {
		t.Errorf("parts of a corrupt segment: %v, %v", got, err)
	}
}
