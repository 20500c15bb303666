package commitlog

import (
	"slices"
	"testing"
)

// TestLegacyQuery holds the results of ListOffsets v0 that are known from brokers which still had it.
func TestLegacyQuery(t *testing.T) {
	hundreds := []legacySegment{{0, 1000, 10}, {100, 2000, 10}, {200, 3000, 10}}
	query := func(change func(*legacyQuery)) legacyQuery {
		q := legacyQuery{Segments: hundreds, LogEnd: 300, NowMs: 9000, Timestamp: legacyLatest, Max: 10,
			HighWatermark: 300}
		change(&q)
		return q
	}
	small := func(end, hw int64, bases ...int64) legacyQuery {
		q := legacyQuery{LogEnd: end, NowMs: 9000, Timestamp: legacyLatest, Max: 10, HighWatermark: hw}
		for _, b := range bases {
			q.Segments = append(q.Segments, legacySegment{b, 1000, 10})
		}
		return q
	}
	tests := []struct {
		name string
		q    legacyQuery
		want []int64
	}{
		{"latest", query(func(*legacyQuery) {}), []int64{300, 200, 100, 0}},
		{"latest, one", query(func(q *legacyQuery) { q.Max = 1 }), []int64{300}},
		{"earliest", query(func(q *legacyQuery) { q.Timestamp = legacyEarliest }), []int64{0}},
		{"none wanted", query(func(q *legacyQuery) { q.Max = 0 }), []int64{}},
		{"before the first", query(func(q *legacyQuery) { q.Timestamp = 999 }), []int64{}},
		{"between", query(func(q *legacyQuery) { q.Timestamp = 2500 }), []int64{100, 0}},
		{"at a change", query(func(q *legacyQuery) { q.Timestamp = 2000 }), []int64{100, 0}},
		{"after now", query(func(q *legacyQuery) { q.Timestamp = 9000 }), []int64{300, 200, 100, 0}},
		{"the last segment is empty", query(func(q *legacyQuery) {
			q.Segments = append(slices.Clone(hundreds), legacySegment{300, 4000, 0})
		}), []int64{300, 200, 100, 0}},
		{"log start inside a segment", query(func(q *legacyQuery) { q.LogStart = 150 }), []int64{300, 200, 150, 150}},
		{"log start, segment deleted", query(func(q *legacyQuery) {
			q.LogStart, q.Segments = 150, hundreds[1:]
		}), []int64{300, 200, 150}},
		{"high watermark below the end", small(11, 10, 5, 8), []int64{10, 8, 5}},
		{"high watermark below all", small(20, 10, 14, 17), []int64{10}},
		{"a replica sees all", small(20, -1, 14, 17), []int64{20, 17, 14}},
		{"empty log", legacyQuery{Segments: []legacySegment{{0, 1000, 0}}, NowMs: 9000, Timestamp: legacyLatest,
			Max: 5}, []int64{0}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := findLegacyOffsets(test.q); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
