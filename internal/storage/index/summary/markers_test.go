package summary

import (
	"encoding/hex"
	"math"
	"testing"

	"tidemark/test/harness/must"
)

func TestBlockEncodings(t *testing.T) {
	const base = 1 << 40
	markers := timeRange{5, 6}
	golden := "80000001" + "00000002" + "800000000000" + "ffffffffffff" + "000000000005" + "000000000006"
	if got := hex.EncodeToString(block{1, base + 2, timeRange{Unknown, -1}, markers}.appendTo(nil, base)); got != golden {
		t.Errorf("the bytes have changed to %s, which needs a new data format", got)
	}
	for b, split := range map[block]bool{
		{math.MaxInt32, base + math.MaxUint32, timeRange{minInt48 + 1, maxInt48 - 1}, markers}: true,

		{0, base, emptyRange, markers}:                        true,
		{0, base, timeRange{Unknown, math.MaxInt64}, markers}: true,
		{0, base, timeRange{9, maxInt48}, markers}:            false,
		{0, base, timeRange{minInt48, 1}, markers}:            false,
		{1 << 31, base, timeRange{1, 2}, markers}:             false,
		{0, base + 1<<32, timeRange{1, 2}, markers}:           false,
		{0, base - 1, timeRange{1, 2}, markers}:               false,
	} {
		want := b
		if !split {
			want.data, want.markers = b.data.union(markers), emptyRange
		}
		if got := blocks(b.appendTo(nil, base)).at(0, base); got != want {
			t.Errorf("%+v is read as %+v", b, got)
		}
	}
}

func TestOutlineHasTheTimeOfTheData(t *testing.T) {
	for _, c := range []struct{ pages, leadMs, want int64 }{
		{1, MarkerLeadMs, pageBlocks + 2}, {maxOutlinePages + 1, MarkerLeadMs + 1, maxOutlinePages + 3},
	} {
		s, file, n := New(0), newFile(t, nil), c.pages*pageBlocks+2
		for i := range n {
			s.Add(Batch{i * BlockBytes, 2 * i, 2 * i, i, i, false})
			s.Add(Batch{i*BlockBytes + 100, 2*i + 1, 2*i + 1, i + c.leadMs, i + c.leadMs, true})
		}
		must.Succeed(t, s.Store(file, Fingerprint{}))
		s, _, err := read(t, file)
		must.Succeed(t, err)
		all, err := s.Outline(file)
		if err != nil || len(all) != int(c.want) || s.MarkersAhead() != (c.leadMs > MarkerLeadMs) {
			t.Fatalf("%+v: %d blocks, markers ahead %v, %v", c, len(all), s.MarkersAhead(), err)
		}
		for i, b := range all {
			if i > 0 && b.Pos != all[i-1].End || b.LargestData != min(b.To/2, n)-1 {
				t.Fatalf("%+v: block %d is %+v", c, i, b)
			}
		}
	}
}
