package logtest

import (
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

// LongTransaction writes a log in which producer 1 has one transaction over all n segments. The transactions of
// producer 2 span five segments, and those of producer 3 lie inside one. Every second of these is aborted.
func LongTransaction(t testing.TB, n int, commit bool) (*Log, *History) {
	l, h := Open(t, nil), new(History)
	for i := range n {
		written := len(h.Batches)
		for producer := range int64(3) {
			h.Add(record.BuilderOptions{ProducerID: producer + 1, BaseSequence: int32(i), Transactional: true},
				Record{Timestamp: StartMs, Value: []byte("value")})
		}
		h.AddMarker(3, StartMs, i%2 == 0)
		if i%5 == 4 || i == n-1 {
			h.AddMarker(2, StartMs, i%2 == 0)
		}
		if i == n-1 {
			h.AddMarker(1, StartMs, commit)
		}
		for _, batch := range h.Batches[written:] {
			must.Value(l.AppendAsFollower(batch))
		}
		l.UpdateHighWatermark(l.EndOffset())
		must.Succeed(t, l.Roll())
	}
	return l, h
}

// Committed returns the offsets of the records that are neither aborted nor markers.
func (h *History) Committed() (offsets []int64) {
	for _, r := range h.Records {
		if !r.Aborted && !r.Marker {
			offsets = append(offsets, r.Offset)
		}
	}
	return offsets
}
