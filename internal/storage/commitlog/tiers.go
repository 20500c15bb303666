package commitlog

import (
	"context"
	"errors"

	"tidemark/internal/storage/segment"
)

// TieredLog presents the remote and local segments of a log as one log. It has the same methods as [Reader], but they
// wait for object storage instead of returning [ErrRemote], so the caller must hold no lock. They can still return
// [ErrTierUnknown]. If object storage fails, the context is canceled, or the result depends on offsets that no segment
// holds, the error wraps segment.ErrRemoteFailed.
type TieredLog struct {
	log *Reader
	ctx context.Context // nil for a Reader's own lookups, which must not wait for object storage
}

// TieredLog returns both tiers of the log without doing I/O. Canceling ctx cancels the requests of all calls.
func (r *Reader) TieredLog(ctx context.Context) TieredLog {
	if r.tier.delegate != nil {
		r = r.tier.delegate.log
	}
	return TieredLog{log: r, ctx: ctx}
}

// ownTieredLog returns the TieredLog that the Reader's own lookups use.
func (r *Reader) ownTieredLog() TieredLog {
	if r.tier.delegate != nil {
		return *r.tier.delegate
	}
	return TieredLog{log: r}
}

// open opens remote segment i for the current call. Read-ahead stops at the end of p, because later records are local.
func (t TieredLog) open(p *remoteRange, i int) *segment.RemoteSegment {
	d := p.at(i)
	if i+1 < len(p.segments) {
		d = d.Before(p.segments[i+1].Files)
	}
	return segment.OpenRemote(t.ctx, t.log.remoteEnv(), d, p.previous(i))
}

func (r *Reader) remoteEnv() *segment.RemoteEnv {
	if r.tier.env.Load() == nil {
		r.tier.env.CompareAndSwap(nil, segment.NewRemoteEnv(r.env))
	}
	return r.tier.env.Load()
}

// Read is like [Reader.Read], but also reads remote segments. A Slice of a remote segment is in memory, and holds only
// whole batches unless FirstBatchIncomplete is set.
func (t TieredLog) Read(offset int64, o ReadOptions) (Slice, error) {
	r := t.log
	for {
		if s, err := r.Read(offset, o); !errors.Is(err, ErrRemote) {
			return s, err
		}
		v := r.view.Load()
		p, err := r.remoteRange(v)
		if err != nil {
			return Slice{}, err
		}
		if offset < p.start || offset >= p.local {
			continue // the log start offset or the local start offset has moved
		}
		s, found, err := t.readRemote(v, &p, offset, o)
		switch {
		case t.outdated(v, &p, err):
		case found || err != nil:
			r.afterRead()
			return s, closedError(err)
		default:
			offset = p.local
		}
	}
}

// outdated is like [Reader.outdated], but for a call that has used remote segments. Their objects may be deleted as
// soon as the log start offset has passed them.
func (t TieredLog) outdated(v *logView, p *remoteRange, err error) bool {
	if err != nil && (errors.Is(err, ErrRemote) || errors.Is(err, segment.ErrRemoteFailed) && t.isCanceled()) {
		return false
	}
	return t.log.outdated(v, err) || err != nil && p.start < p.local && t.log.StartOffset() != p.start
}

func (t TieredLog) isCanceled() bool { return t.ctx != nil && t.ctx.Err() != nil }

// readRemote returns false if no remote segment has a batch at or after offset.
func (t TieredLog) readRemote(v *logView, p *remoteRange, offset int64, o ReadOptions,
) (out Slice, found bool, err error) {
	upTo := min(o.UpTo, v.end)
	if o.MaxBytes <= 0 && !o.MinOneBatch {
		return emptySlice(o), true, nil
	}
	for i := p.endingAfter(offset); ; i++ {
		if offset >= upTo {
			return emptySlice(o), true, nil
		}
		if err := p.missingBefore(i, offset); err != nil || i == len(p.segments) {
			return Slice{}, false, err
		}
		s, d := t.open(p, i), p.at(i)
		if upTo >= d.Next {
			if err := s.PrefetchRead(offset, int64(max(o.MaxBytes, 0))); err != nil {
				return Slice{}, false, err
			}
		}
		alone := &logView{segments: []*segment.Segment{s.Segment}, end: d.Next, endPos: d.SizeBytes}
		part, err := alone.findIn(0, offset, upTo, d.SizeBytes, o)
		if err != nil {
			return Slice{}, false, err
		}
		if part.first.SizeBytes == 0 {
			offset = d.Next
			continue
		}
		out = emptySlice(o)
		out.SegmentBase = d.Base
		if err = part.fill(&out, s.Segment, o); err == nil && o.Isolation == ReadCommitted && part.size > 0 {
			out.AbortedTxns, err = t.collectAborted(v, p, i, s.Segment, offset, part.verified.Next)
		}
		return out, err == nil, err
	}
}

// missingBefore reports a gap before segment i. A caller that must not block gets ErrRemote instead, so that remote
// storage errors reach only the callers that handle them.
func (t TieredLog) missingBefore(p *remoteRange, i int) error {
	err := p.missingBefore(i, p.start)
	if err != nil && t.ctx == nil {
		return ErrRemote
	}
	return err
}

// searchRemoteMax returns the first remote record with the largest timestamp, unless it is below minimum. The metadata
// gives only upper bounds, so it searches the segments in descending order of those bounds, until no remaining segment
// can improve the result.
func (t TieredLog) searchRemoteMax(p *remoteRange, minimum int64) (best TimestampOffset, found bool, err error) {
	if p.start >= p.local || !t.log.mayReach(p, minimum) {
		return TimestampOffset{}, false, nil
	}
	if t.ctx == nil {
		return TimestampOffset{}, false, ErrRemote
	}
	candidates, err := p.reaching(minimum)
	for _, i := range candidates {
		d := p.at(i)
		if found && !isBetter(TimestampOffset{Timestamp: d.LargestTimestamp, Offset: d.Base}, best) {
			break
		}
		f, ok, err := t.open(p, i).MaxTimestamp(d.SizeBytes)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		if ok && f.Timestamp >= minimum && (!found || isBetter(f, best)) {
			best, found = f, true
		}
	}
	return best, found, err
}

func isBetter(a, b TimestampOffset) bool {
	return a.Timestamp > b.Timestamp || a.Timestamp == b.Timestamp && a.Offset < b.Offset
}
