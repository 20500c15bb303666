package segment

import (
	"pgregory.net/rapid"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// Lookups agree with a linear search, for any index interval and any end, whichever way the indexes came about.
func TestLookupsAgainstLinearSearch(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s, err := segmentOf(Create(testEnv(t), 0, Config{
			IndexIntervalBytes: rapid.Int64Range(0, 700).Draw(rt, "interval"), MaxIndexBytes: 1200,
		}))
		must.Succeed(t, err)
		var all []rec // two for each batch
		n, next := rapid.Int64Range(1, 25).Draw(rt, "batches"), int64(0)
		for i := range n {
			next += rapid.Int64Range(0, 2).Draw(rt, "gap")
			ts := rapid.SliceOfN(rapid.Int64Range(0, 10+2*i), 2, 2).Draw(rt, "timestamps")
			add(t, s, sized(t, next, 100, ts...))
			all, next = append(all, rec{next, ts[0]}, rec{next + 1, ts[1]}), next+2
		}
		if rapid.Bool().Draw(rt, "restart") {
			s = restart(t, s)
			if rapid.Bool().Draw(rt, "rebuild") {
				(Recovering{s}).RequireRebuild()
			}
		}
		visible := rapid.Int64Range(0, n).Draw(rt, "visible batches")
		all, end, from := all[:2*visible], 100*visible, rapid.Int64Range(0, next).Draw(rt, "from")
		for ts := range 12 + 2*n {
			want, some := first(all, func(r rec) bool { return r.timestamp >= ts && r.offset >= from })
			got, ok, err := s.OffsetForTime(ts, from, end, nil)
			if err != nil || ok != some || (rec{got.Offset, got.Timestamp}) != want {
				rt.Fatalf("time %d: %+v, %v, %v, want %+v", ts, got, ok, err, want)
			}
		}
		for offset := range next + 1 {
			i := int64(slices.IndexFunc(all, func(r rec) bool { return r.offset >= offset }))
			if at, ok, err := s.Find(offset, end); err != nil || ok != (i >= 0) || ok && at.Pos != i/2*100 {
				rt.Fatalf("offset %d: %+v, %v, %v, want record %d", offset, at, ok, err, i)
			}
		}
	})
}

func TestTraceAddsUp(t *testing.T) {
	s := written(t, 20)
	var got Trace
	for _, ts := range []int64{1000, 1011} {
		_, _, err := s.OffsetForTime(ts, 0, 4000, &got)
		must.Succeed(t, err)
	}
	want := Trace{
		TimeEntry: index.TimeEntry{Timestamp: 1009, Offset: 119}, OffsetEntry: index.OffsetEntry{Offset: 119, Pos: 1800},
		BatchesScanned: 1 + 3, BatchesDecoded: 2, BytesScanned: 2 * (2*600 + record.HeaderSize), // two intervals each
	}
	if got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func wantNewest(t *testing.T, s *Segment, want int64) {
	t.Helper()
	if f, ok, err := s.MaxTimestamp(sizeOf(t, s)); !ok || f.Offset != want {
		t.Errorf("newest record %+v, %v, %v, want offset %d", f, ok, err, want)
	}
}

func TestMaxTimestampSkipsCorruption(t *testing.T) {
	s := unsealed(t, 20)
	corrupt(t, s, layout.Log, flip(19*200+150))
	wantNewest(t, s, 136)
	wantLargest(t, s, 1018)
	if s.env.Corrections() == 0 {
		t.Error("the lower timestamp was not announced")
	}
}
