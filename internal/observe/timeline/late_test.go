package timeline

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// written is a part of a log, at the time at which the page says that it counts.
type written struct{ ms, offsets, bytes int64 }

// scanWhole reads the .log files and applies the rules by which the chart counts. An offset without a record counts
// with the record before it, and so does a marker if the markers are ahead of the data.
func scanWhole(t *testing.T, l *Log) (all []written) {
	t.Helper()
	var previous int64
	var it record.Iterator
	defer it.Close()
	for _, s := range l.Placed {
		ms, from, largest := min(previous, s.From), max(s.BaseOffset, l.Start), record.NoTimestamp
		if s.NoTimestamps || s.hasOnlyMarkers() {
			ms = s.To
		}
		reach := func(offset, timestamp int64) {
			all = append(all, written{ms: ms, offsets: max(offset-from, 0)})
			ms, from, largest = max(ms, ClampTimestamp(timestamp)), max(offset, from), max(largest, timestamp)
		}
		data, err := vfs.ReadFile(l.FS(), l.path(s.BaseOffset, layout.Log))
		must.Succeed(t, err)
		for len(data) > 0 {
			h, entry, rest, err := record.NextEntry(data)
			must.Succeed(t, err)
			if s.data != nil && (h.IsControl() || h.Count == 0) {
				all, data = append(all, written{ms: ms, bytes: int64(len(entry))}), rest
				continue
			}
			for must.Succeed(t, it.Reset(entry, record.IterOptions{})); it.Next(); {
				reach(it.Record().Offset, it.Record().Timestamp)
			}
			must.Succeed(t, it.Err())
			reach(h.LastOffset, h.MaxTimestamp) // compaction leaves batches without records
			all, data = append(all, written{ms: ms, bytes: int64(len(entry))}), rest
		}
		reach(s.NextOffset, record.NoTimestamp)
		if largest >= 0 {
			previous = ClampTimestamp(largest)
		}
	}
	return all
}

func compareWithScan(t *testing.T, bars []Bar, scanned []written) {
	t.Helper()
	for _, b := range bars {
		var sum written
		for _, w := range scanned {
			if b.From <= w.ms && w.ms < b.To {
				sum.offsets, sum.bytes = sum.offsets+w.offsets, sum.bytes+w.bytes
			}
		}
		if !b.Offsets.holds(sum.offsets) || !b.Bytes.holds(sum.bytes) {
			t.Fatalf("%+v, but the scan finds %d offsets and %d bytes", b, sum.offsets, sum.bytes)
		}
	}
}

func TestBoundsHoldForLateRecords(t *testing.T) {
	for seed := range uint64(24) {
		random, times := rand.New(rand.NewPCG(seed, 2)), steady(1500, Second)
		percent, most := []int{1, 10, 50, 90}[seed%4], []int64{5 * Second, 10 * Minute, 30 * Day}[seed%3]
		for i := range times {
			if random.IntN(100) < percent {
				times[i] -= random.Int64N(most)
			}
		}
		if seed >= 21 {
			slices.Reverse(times)
		}
		l := placed(t, &write(t, times, 1+random.IntN(3)).Reader)
		scanned, bars := scanWhole(t, l), barsOf(t, l, began, began+1500*Second, 30)
		compareWithScan(t, bars, scanned)
		compareWithScan(t, barsOf(t, l, slices.Min(times), slices.Max(times)+1, 96), scanned)
		slices.Sort(times)
		for _, b := range bars {
			older, _ := slices.BinarySearch(times, b.To)
			upTo := []Bar{{To: b.To}}
			must.Succeed(t, l.AddTo(t.Context(), upTo, new(Estimator)))
			if upTo[0].Offsets.Least > int64(older) {
				t.Fatalf("seed %d: %+v, but only %d records are older than its end", seed, upTo[0], older)
			}
			if seed < 21 && percent <= 10 && b.Offsets.Most-b.Offsets.Least > 20 {
				t.Fatalf("seed %d: %+v is vaguer than two index intervals", seed, b)
			}
		}
	}
}

// This is why the page can state no bound for the records' own timestamps.
func TestIndexesDoNotShowHowLateARecordIs(t *testing.T) {
	indexes := func(by int64) (all []byte) {
		times := steady(300, Second)
		for i := 5; i < len(times); i += 10 {
			times[i] -= by
		}
		l := placed(t, &write(t, times, 1).Reader)
		for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex} {
			data, err := vfs.ReadFile(l.FS(), l.path(0, suffix))
			must.Succeed(t, err)
			all = append(all, data...)
		}
		return all
	}
	if a, b := indexes(2*Second), indexes(Day); slices.Max(a) == 0 || !bytes.Equal(a, b) {
		t.Error("the indexes are empty or differ")
	}
}
