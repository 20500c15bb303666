package commitlog

import (
	"math"
	"sort"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/segment"
)

// maxTimestamps caches, for inactive segments, the largest timestamp in that segment and the earlier ones. Timestamps
// can go back, but these running maxima cannot, so they allow a binary search. They begin after the segment in which
// the log starts, so that deleted records do not count, and reach only as far as lookups have needed them.
type maxTimestamps struct {
	mu         locks.Mutex
	generation uint64           // the logView.generation for which values is valid
	lowered    int64            // Env.Lowered; changes when a segment corrects its largest timestamp downward
	first      *segment.Segment // the segment of values[0]; changes with retention
	values     []int64
}

func (m *maxTimestamps) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.values = nil
}

// runningMaxima returns the running maxima of the inactive segments in v.segments[first:]. The result may end at the
// first maximum that is at least ts. Each segment's largest timestamp is loaded only once.
func (r *Reader) runningMaxima(v *logView, first int, ts int64) ([]int64, error) {
	inactive := len(v.segments) - 1 - first
	if inactive <= 0 {
		return nil, nil
	}
	m, lowered := &r.maxima, r.env.Lowered()
	m.mu.Lock()
	defer m.mu.Unlock()
	if v.generation < m.generation {
		return nil, errGone
	}
	if v.generation > m.generation || m.first != v.segments[first] || lowered != m.lowered {
		m.generation, m.first, m.lowered, m.values = v.generation, v.segments[first], lowered, nil
	}
	for n := len(m.values); n < inactive && (n == 0 || m.values[n-1] < ts); n++ {
		largest, err := v.segments[first+n].LargestTimestamp()
		if err != nil {
			return nil, err
		}
		if n > 0 {
			largest = max(largest, m.values[n-1])
		}
		m.values = append(m.values, largest)
	}
	return m.values[:min(inactive, len(m.values))], nil
}

// firstReaching returns the index of the earliest segment in v.segments[first:] with a timestamp of at least ts, or
// else the index of the active segment.
func (r *Reader) firstReaching(v *logView, first int, ts int64, trace *Trace) (int, error) {
	running, err := r.runningMaxima(v, first, ts)
	return first + sort.Search(len(running), func(i int) bool {
		trace.SegmentsConsidered++
		return running[i] >= ts
	}), err
}

// newestSegment returns the index of the first segment that holds the log's largest timestamp, and that timestamp.
func (r *Reader) newestSegment(v *logView) (newest int, largest int64, err error) {
	last := len(v.segments) - 1
	first := max(v.floor(r.StartOffset()), 0) + 1
	running, err := r.runningMaxima(v, first, math.MaxInt64)
	if err != nil {
		return 0, 0, err
	}
	largest = math.MinInt64
	for i := 0; i <= last; i++ {
		if n := len(running); i == first && n > 0 { // the running maxima cover the remaining inactive segments
			if running[n-1] > largest {
				newest, largest = first+sort.Search(n, func(i int) bool { return running[i] >= running[n-1] }), running[n-1]
			}
			i = last
		}
		one, err := v.segments[i].LargestTimestamp()
		if err != nil {
			return 0, 0, err
		}
		if one > largest {
			newest, largest = i, one
		}
	}
	return newest, largest, nil
}
