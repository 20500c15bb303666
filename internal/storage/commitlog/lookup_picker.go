package commitlog

import (
	"cmp"

	"tidemark/internal/storage/segment"
)

// segmentPicker is step 1 of a timestamp lookup. It returns the segments that begin below upTo and have a timestamp of
// at least ts, in offset order: first the remote ones, then the local ones.
//
// The first segment of each tier is tested separately, because the log may start inside it, and its largest timestamp
// may then belong to a deleted record. A binary search over the running [maxTimestamps] of the other segments skips
// those that are too old.
type segmentPicker struct {
	log      *Reader
	view     *logView
	remote   remoteRange
	ts, upTo int64
	trace    *Trace

	nextRemote, nextLocal int              // the index after the last candidate of each tier
	held                  *segment.Segment // the local candidate on which the picker holds a reference
}

// next returns the next candidate, which is valid until the following call of next or release.
func (p *segmentPicker) next() (c segment.Candidate, ok bool, err error) {
	p.release()
	if p.nextLocal == 0 && !p.remote.empty() {
		c, ok, err = p.pickRemote()
	}
	remote := ok
	if !ok && err == nil {
		c, ok, err = p.pickLocal()
	}
	if ok {
		p.trace.SegmentsSearched++
		p.trace.SegmentBase = c.Segment.BaseOffset()
		p.trace.Remote = remote
	}
	return c, ok, err
}

func (p *segmentPicker) pickLocal() (c segment.Candidate, ok bool, err error) {
	log := p.log
	segments := p.view.segments
	from := log.StartOffset()
	first := max(p.view.floor(from), 0)
	for i := max(first, p.nextLocal); i < len(segments) && segments[i].BaseOffset() < p.upTo; i++ {
		if i == first+1 { // the first segment had no match, so binary search the rest
			i, err = log.maxima.firstReaching(p.view, i, p.ts, p.trace)
			if err != nil || segments[i].BaseOffset() >= p.upTo {
				return c, false, err
			}
		}
		reaches, err := segments[i].Reaches(p.ts)
		if err != nil {
			return c, false, err
		}
		p.trace.SegmentsConsidered++
		if !reaches {
			continue
		}
		if !log.acquire(p.view, segments[i]) {
			return c, false, errGone
		}
		p.held = segments[i]
		p.nextLocal = i + 1
		end, err := p.view.endOf(i)
		return segment.Candidate{Segment: segments[i], From: from, End: end}, err == nil, err
	}
	return c, false, nil
}

// pickRemote uses only the remote log metadata, so it sends no request. It fails at offsets that no segment holds,
// because the record could be among them.
func (p *segmentPicker) pickRemote() (c segment.Candidate, ok bool, err error) {
	remote := &p.remote
	for i := p.nextRemote; ; i++ {
		if i == 1 { // as in pickLocal
			i = remote.firstReaching(p.ts, p.trace)
		}
		if remote.nextAfter(i-1) >= p.upTo {
			return c, false, nil
		}
		if err := remote.missingBefore(i, remote.start); err != nil {
			return c, false, cmp.Or(remote.checkMayWait(), err)
		}
		if i == len(remote.segments) {
			return c, false, nil
		}
		p.trace.SegmentsConsidered++
		if remote.segments[i].LargestTimestamp < p.ts {
			continue
		}
		if err := remote.checkMayWait(); err != nil {
			return c, false, err
		}
		p.nextRemote = i + 1
		s := remote.open(i).Segment
		return segment.Candidate{Segment: s, From: remote.start, End: remote.at(i).SizeBytes}, true, nil
	}
}

func (p *segmentPicker) release() {
	if p.held != nil {
		p.held.Release()
		p.held = nil
	}
}
