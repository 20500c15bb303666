package commitlog

import (
	"sort"
	"sync"

	"tidemark/internal/segment"
)

// Found is the result of a look-up by time.
type Found = segment.Found

// maxima caches, for the sealed segments of a log, the largest timestamp in each segment and those before it. They
// rise, so that the first segment with a large enough timestamp is found by binary search.
type maxima struct {
	mu         sync.Mutex
	generation uint64           // of the views that the values fit
	lowered    int64            // changes when a segment told too much
	first      *segment.Segment // the one that values[0] is of
	values     []int64
}

// of returns the running maxima of the sealed segments of a view. Each segment is asked once, by reading its last time
// index entry.
func (m *maxima) of(v *view, lowered int64) ([]int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	inactive := v.segments[:len(v.segments)-1]
	if v.generation < m.generation {
		return nil, errGone
	}
	if v.generation > m.generation || m.first != v.segments[0] || lowered != m.lowered {
		m.generation, m.first, m.lowered, m.values = v.generation, v.segments[0], lowered, nil
	}
	for i := len(m.values); i < len(inactive); i++ {
		largest, err := inactive[i].Largest()
		if err != nil {
			return nil, err
		}
		if i > 0 {
			largest = max(largest, m.values[i-1])
		}
		m.values = append(m.values, largest)
	}
	return m.values[:len(inactive)], nil
}

// OffsetForTime finds the first record, by offset, whose timestamp is at least ts (ms) and whose offset lies in
// [log start offset, upTo). false: there is none. It reads the index pages of one segment, at most one index interval
// of its log, and one batch; the first look-up of all reads the last time index entry of each segment besides.
//
// Kafka stops at the first segment whose largest timestamp is large enough, even when the record there lies below the
// log start offset; this look-up goes on, and so never misses a record that is there.
func (r *Reader) OffsetForTime(ts, upTo int64, trace *Trace) (Found, bool, error) {
	if trace == nil {
		trace = new(Trace)
	}
	for {
		trace.reset()
		v := r.view.Load()
		f, ok, err := r.searchTime(v, ts, upTo, trace)
		if r.outdated(v, err) {
			continue
		}
		m := r.o.Metrics
		m.LookupsByTime.Add(1)
		m.SegmentsConsidered.Add(int64(trace.SegmentsConsidered))
		m.SegmentsSearched.Add(int64(trace.SegmentsSearched))
		m.BytesScanned.Add(trace.BytesScanned)
		r.afterRead()
		return f, ok, closedError(err)
	}
}

func (r *Reader) searchTime(v *view, ts, upTo int64, trace *Trace) (Found, bool, error) {
	first, err := r.firstCandidate(v, ts, trace)
	if err != nil {
		return Found{}, false, err
	}
	return r.searchFrom(v, first, ts, upTo, trace)
}

// searchFrom searches the segments from index first on, until one has a matching record.
func (r *Reader) searchFrom(v *view, first int, ts, upTo int64, trace *Trace) (Found, bool, error) {
	from := r.StartOffset()
	for i := first; i < len(v.segments) && v.segments[i].BaseOffset() < upTo; i++ {
		largest, err := v.segments[i].Largest()
		if err != nil {
			return Found{}, false, err
		}
		trace.SegmentsConsidered++
		if largest < ts {
			continue
		}
		f, ok, err := r.searchSegment(v, i, ts, from, trace)
		if err != nil {
			return Found{}, false, err
		}
		if ok { // a later record of that age has a larger offset
			return f, f.Offset < upTo, nil
		}
	}
	return Found{}, false, nil
}

// firstFor is the number of segments at the start of a view that are too old.
func (r *Reader) firstCandidate(v *view, ts int64, trace *Trace) (int, error) {
	running, err := r.maxima.of(v, r.env.Lowered())
	if err != nil {
		return 0, err
	}
	return sort.Search(len(running), func(i int) bool {
		trace.SegmentsConsidered++
		return running[i] >= ts
	}), nil
}

func (r *Reader) searchSegment(v *view, i int, ts, from int64, trace *Trace) (Found, bool, error) {
	s := v.segments[i]
	if !r.acquire(v, s) {
		return Found{}, false, errGone
	}
	defer s.Release()
	end, err := v.endOf(i)
	if err != nil {
		return Found{}, false, err
	}
	trace.SegmentsSearched++
	trace.SegmentBase = s.BaseOffset()
	defer trace.fillFormer()
	return s.OffsetForTime(ts, from, end, &trace.Trace)
}

// MaxTimestamp finds the first record that has the largest timestamp of the log; false when the log has no records,
// or when that record lies at or above upTo.
//
// Kafka: records below the log start offset count, as long as their bytes are there.
func (r *Reader) MaxTimestamp(upTo int64) (Found, bool, error) {
	for {
		v := r.view.Load()
		lowered := r.env.Lowered()
		f, ok, err := r.searchMax(v)
		if r.outdated(v, err) || lowered != r.env.Lowered() {
			continue
		}
		r.afterRead()
		return f, ok && f.Offset < upTo, closedError(err)
	}
}

func (r *Reader) searchMax(v *view) (Found, bool, error) {
	running, err := r.maxima.of(v, r.env.Lowered())
	if err != nil {
		return Found{}, false, err
	}
	i := len(v.segments) - 1
	largest, err := v.segments[i].Largest()
	if err != nil {
		return Found{}, false, err
	}
	if n := len(running); n > 0 && running[n-1] >= largest {
		i = sort.Search(n, func(i int) bool { return running[i] >= running[n-1] })
	}
	s := v.segments[i]
	if !r.acquire(v, s) {
		return Found{}, false, errGone
	}
	defer s.Release()
	end, err := v.endOf(i)
	if err != nil {
		return Found{}, false, err
	}
	return s.MaxTimestamp(end)
}
