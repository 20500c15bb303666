package scan

import (
	"math"

	"tidemark/internal/storage/filter"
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

// in returns the range as a filter for one log.
func (r Range) in(log Log) filter.Filter {
	f := filter.Offsets(r.Offsets(log))
	if r.FromTime != nil {
		f.Earliest = max(*r.FromTime, math.MinInt64+1) // math.MinInt64 would leave the side open
	}
	if r.ToTime != nil {
		if *r.ToTime <= f.Earliest {
			f.To = f.From
		}
		f.Latest = *r.ToTime - 1
	}
	return f
}
