package commitlog

import (
	"sort"
	"sync"

	"tidemark/internal/storage/segment"
)

// A look-up holds no lock against the writer. It works on one view, and afterwards makes sure that what it relied on
// still holds. If not, it starts over, so the answer is right for a state that the log really had.
//
//   - view.generation tells that a truncation or compaction has changed the batches. Any result is then discarded.
//   - errGone tells that a segment of the view cannot be used any more. [Reader.outdated] decides whether there is a
//     newer view to try; if there is none, the log was closed. Callers never see errGone.
//   - Env.Lowered tells that the largest timestamp of a segment has fallen, which damage can cause within one view.
//     The cached maxima are then computed again. A maximum that is too high only makes OffsetForTime begin too early,
//     but it makes MaxTimestamp pick the wrong segment, so only the latter starts over.
//
// A look-up may come across damage, but it never changes the list of segments. It ends with afterRead, which leaves
// that to the writer.

// Found is the result of a look-up by time.
type Found = segment.Found

// maxima caches, for each inactive segment, the largest timestamp in that segment and all earlier ones. Timestamps can
// go back, but these running maxima cannot, so they allow a binary search.
type maxima struct {
	mu         sync.Mutex
	generation uint64           // of the views for which values is valid
	lowered    int64            // Env.Lowered; changes when a segment corrects its largest timestamp downward
	first      *segment.Segment // the segment of values[0]; changes with retention
	values     []int64
}

// of returns the running maxima for a view. It reads the last time index entry of each segment only once.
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

// OffsetForTime returns the record with the lowest offset in [log start offset, upTo) whose timestamp is at least ts
// (ms), or false if there is none. trace may be nil.
//
// It finds the first segment with a large enough timestamp by binary search. There it reads a few index pages, some
// batch headers, and usually one batch. The scan covers about one index interval if timestamps rise, but up to the
// whole segment if they stall or go back. The first look-up also reads the last time index entry of every segment.
//
// Kafka stops at that segment even if its matching records are below the log start offset. This look-up continues with
// the next segment, so it never misses a record.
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

// searchTime searches the segments from the first candidate on, until one has a matching record.
func (r *Reader) searchTime(v *view, ts, upTo int64, trace *Trace) (Found, bool, error) {
	first, err := r.firstCandidate(v, ts, trace)
	if err != nil {
		return Found{}, false, err
	}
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
		if ok { // if this record is not visible yet, later ones are not either
			return f, f.Offset < upTo, nil
		}
	}
	return Found{}, false, nil
}

// firstCandidate returns the index of the first segment that can hold a timestamp of at least ts.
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
	return s.OffsetForTime(ts, from, end, &trace.Trace)
}

// MaxTimestamp returns the first record with the largest timestamp in the log. It returns false if the log is empty or
// that record is at or above upTo.
//
// As in Kafka, records below the log start offset count until their segment is deleted.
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
