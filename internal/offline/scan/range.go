package scan

import (
	"math"

	"tidemark/internal/storage/summary"
	"tidemark/record"
)

// Range selects the records that meet all of its bounds, wherever they are in the log. A nil bound leaves that side
// open. A record without a timestamp is outside every time range.
type Range struct {
	FromOffset, ToOffset *int64 // [from, to)
	FromTime, ToTime     *int64 // [from, to), in ms
}

// Timed reports whether the range limits timestamps.
func (r Range) Timed() bool { return r.FromTime != nil || r.ToTime != nil }

// Offsets returns the offsets [from, to) of the log that the range allows, whatever their timestamps.
func (r Range) Offsets(log Log) (from, to int64) {
	from, to = log.StartOffset(), log.EndOffset()
	if r.FromOffset != nil {
		from = max(from, *r.FromOffset)
	}
	if r.ToOffset != nil {
		to = min(to, *r.ToOffset)
	}
	return from, to
}

// bounds is a Range for one log, with no open side.
type bounds struct {
	from, to         int64 // offsets [from, to)
	timed            bool
	earliest, latest int64 // timestamps [earliest, latest]
}

func (r Range) in(log Log) bounds {
	b := bounds{timed: r.Timed(), earliest: math.MinInt64, latest: math.MaxInt64}
	b.from, b.to = r.Offsets(log)
	if r.FromTime != nil {
		b.earliest = *r.FromTime
	}
	if r.ToTime != nil {
		if *r.ToTime <= b.earliest {
			b.to = b.from
		}
		b.latest = *r.ToTime - 1
	}
	return b
}

func (b *bounds) holds(r *record.Record) bool {
	return b.from <= r.Offset && r.Offset < b.to && b.holdsTime(r.Timestamp)
}

func (b *bounds) holdsTime(ms int64) bool {
	return !b.timed || b.earliest <= ms && ms <= b.latest && ms != record.NoTimestamp
}

// mayHold reports whether, judging by its header, a batch can have a record within the bounds. A compressed message of
// magic 0 or 1 stores only its last offset.
func (b *bounds) mayHold(h *record.Header) bool {
	if h.LastOffset < b.from || h.Count >= 0 && h.BaseOffset >= b.to {
		return false
	}
	if summary.HasOneTimestamp(h) {
		return b.holdsTime(h.MaxTimestamp)
	}
	return h.MaxTimestamp >= b.earliest
}
