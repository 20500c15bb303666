package scan

import (
	"math"

	"tidemark/internal/storage/search/filter"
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
func (o *Options) in(log Log) filter.Filter {
	f := o.Filter(log)
	f.SkipMarkers = o.Timed() && !o.Markers
	return f
}

// Filter returns the filter for the records of the range in one log.
func (r Range) Filter(log Log) filter.Filter {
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

// endOffset returns the offset at which the range ends, however far the log grows.
func (r Range) endOffset() int64 {
	if r.ToOffset == nil {
		return math.MaxInt64
	}
	return *r.ToOffset
}

// A Window limits a scan to the offsets [From, To) of its [Range]. A [Source] may add later records of the range: the
// rest of the last batch, and those that it reads because of compaction. See [Query] for that, and for Contiguous.
type Window struct {
	From, To   int64
	Contiguous bool
}

// Narrow returns the part of the offsets [from, to) that is in the window. A nil window has all offsets.
func (w *Window) Narrow(from, to int64) (int64, int64) {
	if w == nil {
		return from, to
	}
	return max(from, w.From), min(to, w.To)
}

func (w *Window) narrow(f filter.Filter) filter.Filter {
	f.From, f.To = w.Narrow(f.From, f.To)
	return f
}

// filter returns the filter for the records of a scan.
func (o *Options) filter(log Log) filter.Filter {
	f := o.Window.narrow(o.in(log))
	if _, ok := log.(sourceLog); ok { // the source decides where the log ends
		f.To = o.endOffset()
	}
	return f
}
