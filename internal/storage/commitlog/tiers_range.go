package commitlog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"tidemark/internal/storage/segment"
)

// remoteRange is the part of a log that only remote storage has: the offsets [start, local). It is empty if start is
// not below local.
type remoteRange struct {
	name         string // topic-partition, for error messages
	start, local int64
	// segments lists the remote segments that overlap the range. The first and the last may extend beyond it.
	segments []segment.Remote
	before   *segment.Remote // the remote segment before segments[0], or nil
}

// remoteRange returns the part of the log before the local segments of v.
//
// The local segments, the remote segments and the log start offset must be loaded in this order. A local segment is
// deleted only after its upload is known, and a remote one only after the log start offset has passed it. A gap in the
// result is therefore real.
func (r *Reader) remoteRange(v *logView) (remoteRange, error) {
	p := remoteRange{name: r.name, start: r.StartOffset(), local: v.segments[0].BaseOffset()}
	if p.start >= p.local || !r.Tiered() {
		return remoteRange{}, nil
	}
	if r.closed.Load() {
		return p, ErrClosed
	}
	copied, err := r.copiedUpTo(v.end)
	if err != nil {
		return p, err
	}
	p.start, p.segments = r.StartOffset(), copied.Segments
	first := p.endingAfter(p.start)
	if first > 0 {
		p.before = &p.segments[first-1]
	}
	p.segments = p.segments[first:]
	p.segments = p.segments[:sort.Search(len(p.segments), func(i int) bool { return p.segments[i].Base >= p.local })]
	return p, nil
}

// at describes segment i. It ends where the local segments begin, because a local copy is preferred.
func (p *remoteRange) at(i int) segment.Remote { return p.segments[i].Until(p.local) }

// previous returns the segment before segment i, or nil.
func (p *remoteRange) previous(i int) *segment.Remote {
	if i == 0 {
		return p.before
	}
	return &p.segments[i-1]
}

// endingAfter returns the index of the first segment that ends after offset, or len(p.segments).
func (p *remoteRange) endingAfter(offset int64) int {
	return sort.Search(len(p.segments), func(i int) bool { return p.segments[i].Next > offset })
}

// nextAfter returns the offset that should follow segment i. For i = -1, that is the start of the range.
func (p *remoteRange) nextAfter(i int) int64 {
	if i < 0 {
		return p.start
	}
	return p.segments[i].Next
}

// gapBefore returns the offsets that are missing before segment i, or before the local ones if i is the number of
// segments. There is a gap if from < to.
func (p *remoteRange) gapBefore(i int) (from, to int64) {
	if i < len(p.segments) {
		return p.nextAfter(i - 1), p.segments[i].Base
	}
	return p.nextAfter(i - 1), p.local
}

// missingBefore returns an error if offsets at or above minimum are missing before segment i.
func (p *remoteRange) missingBefore(i int, minimum int64) error {
	from, to := p.gapBefore(i)
	if max(from, minimum) >= to {
		return nil
	}
	return fmt.Errorf("%w: offsets %d to %d of %s are not on this node, and __remote_log_metadata lists no remote "+
		"segment for them; if that topic has lost records, rebuild them from object storage with tidemark log repair, "+
		"or discard the offsets with DeleteRecords", segment.ErrRemoteFailed, from, to-1, p.name)
}

// checkContiguous returns an error if the range has a gap.
func (p *remoteRange) checkContiguous() error {
	for i := range len(p.segments) + 1 {
		if err := p.missingBefore(i, p.start); err != nil {
			return err
		}
	}
	return nil
}

// reaching returns the segments whose largest timestamp may be at least ts, beginning with the largest. A gap could
// hide any timestamp, so it is an error.
func (p *remoteRange) reaching(ts int64) ([]int, error) {
	if err := p.checkContiguous(); err != nil {
		return nil, err
	}
	var found []int
	for i := range p.segments {
		if p.segments[i].LargestTimestamp >= ts {
			found = append(found, i)
		}
	}
	slices.SortStableFunc(found, func(a, b int) int {
		return cmp.Compare(p.segments[b].LargestTimestamp, p.segments[a].LargestTimestamp)
	})
	return found, nil
}

// remoteMaxTimestamps is the counterpart of [maxTimestamps] for the segments of a remote range. It is immutable.
type remoteMaxTimestamps struct {
	// The RemoteLogSource returns the same slice until the remote segments change, so its first element and length
	// identify it.
	first *segment.Remote
	// values[i] is the largest timestamp of the segments 1 to i+1. A gap counts as math.MaxInt64.
	values []int64
}

// runningRemoteMaxima recomputes the maxima only when the remote segments have changed.
func (r *Reader) runningRemoteMaxima(p *remoteRange) []int64 {
	if len(p.segments) < 2 {
		return nil
	}
	if m := r.tier.maxima.Load(); m != nil && m.first == &p.segments[0] && len(m.values) == len(p.segments)-1 {
		return m.values
	}
	m := &remoteMaxTimestamps{first: &p.segments[0], values: make([]int64, len(p.segments)-1)}
	largest := int64(math.MinInt64)
	for i := range m.values {
		if from, to := p.gapBefore(i + 1); from < to {
			largest = math.MaxInt64
		}
		largest = max(largest, p.segments[i+1].LargestTimestamp)
		m.values[i] = largest
	}
	r.tier.maxima.Store(m)
	return m.values
}

// firstRemoteReaching returns the first segment after segment 0 that may have a timestamp of at least ts or that
// follows a gap, or else the number of segments.
func (r *Reader) firstRemoteReaching(p *remoteRange, ts int64, trace *Trace) int {
	running := r.runningRemoteMaxima(p)
	return 1 + sort.Search(len(running), func(i int) bool {
		trace.SegmentsConsidered++
		return running[i] >= ts
	})
}

// mayReach reports whether a range that is not empty may have a timestamp of at least ts.
func (r *Reader) mayReach(p *remoteRange, ts int64) bool {
	n := len(p.segments)
	if n == 0 || p.segments[0].Base > p.start || p.segments[n-1].Next < p.local {
		return true
	}
	running := r.runningRemoteMaxima(p)
	return p.segments[0].LargestTimestamp >= ts || n > 1 && running[n-2] >= ts
}
