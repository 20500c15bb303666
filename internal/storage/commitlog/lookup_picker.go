package commitlog

import "tidemark/internal/storage/segment"

// segmentPicker is step 1 of a timestamp lookup. It returns the segments that begin below upTo and have a timestamp of
// at least ts, in offset order: first the remote ones, then the local ones.
//
// The first segment of each tier is tested separately, because the log may start inside it, and its largest timestamp
// may then belong to a deleted record. A binary search over the running [maxTimestamps] of the other segments skips
// those that are too old.
type segmentPicker struct {
	tiers    TieredLog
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
	if p.nextLocal == 0 && p.remote.start < p.remote.local { // some offsets are only in remote storage
		c, ok, err = p.pickRemote()
	}
	if !ok && err == nil {
		c, ok, err = p.pickLocal()
	}
	if ok {
		p.trace.SegmentsSearched++
		p.trace.SegmentBase, p.trace.Remote = c.Segment.BaseOffset(), c.Segment.CachedInfo().Remote
	}
	return c, ok, err
}

func (p *segmentPicker) pickLocal() (c segment.Candidate, ok bool, err error) {
	log, segments := p.tiers.log, p.view.segments
	from := log.StartOffset()
	first := max(p.view.floor(from), 0)
	for i := max(first, p.nextLocal); i < len(segments) && segments[i].BaseOffset() < p.upTo; i++ {
		if i == first+1 { // the first segment had no match, so binary search the rest
			if i, err = log.firstReaching(p.view, i, p.ts, p.trace); err != nil || segments[i].BaseOffset() >= p.upTo {
				return c, false, err
			}
		}
		largest, err := segments[i].LargestTimestamp()
		if err != nil {
			return c, false, err
		}
		p.trace.SegmentsConsidered++
		if largest < p.ts {
			continue
		}
		if !log.acquire(p.view, segments[i]) {
			return c, false, errGone
		}
		p.held, p.nextLocal = segments[i], i+1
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
			i = p.tiers.log.firstRemoteReaching(remote, p.ts, p.trace)
		}
		if remote.nextAfter(i-1) >= p.upTo {
			return c, false, nil
		}
		if err := p.tiers.missingBefore(remote, i); err != nil || i == len(remote.segments) {
			return c, false, err
		}
		p.trace.SegmentsConsidered++
		if remote.segments[i].LargestTimestamp < p.ts {
			continue
		}
		if p.tiers.ctx == nil { // the caller must not wait for object storage
			return c, false, ErrRemote
		}
		p.nextRemote = i + 1
		s := p.tiers.open(remote, i).Segment
		return segment.Candidate{Segment: s, From: remote.start, End: remote.at(i).SizeBytes}, true, nil
	}
}

func (p *segmentPicker) release() {
	if p.held != nil {
		p.held.Release()
		p.held = nil
	}
}
