package commitlog

import (
	"context"
	"errors"
	"math"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
)

// A lookup does not block the writer. It works on one view (a snapshot of the segment list) and afterwards verifies
// that the view is still valid. If it is not, the lookup starts over, so the result is always correct for a state that
// the log really had.
//
//   - logView.generation signals that a truncation or compaction has changed the batches. Any result is then discarded.
//   - errGone signals that a segment of the view cannot be used any more. [Reader.outdated] decides whether there is a
//     newer view to try; if there is none, the log was closed. Callers never see errGone.
//   - [segment.Env.Corrections] signals that a check has corrected the largest timestamp of a segment, so the lookup
//     may have picked the wrong one. errLowered also covers the remote segments of an offline log, whose metadata can
//     be too high. That makes OffsetForTime only begin too early, but MaxTimestamp must start over.
//
// A lookup may find corruption, but it never changes the list of segments. It calls afterRead, so that the writer can
// roll a corrupt active segment.

// TimestampOffset is the result of a timestamp lookup.
type TimestampOffset = segment.TimestampOffset

// OffsetForTime returns the record with the lowest offset in [log start offset, upTo) whose timestamp is at least ts
// (ms), or false if there is none. trace may be nil.
//
// It finds the first segment with a large enough timestamp by binary search. There it reads a few index pages, at most
// about 64 KiB of headers, and the batch with the result, whatever the order of the timestamps. The first use of a
// segment costs more; see [segment.OffsetForTime] for the steps. It never touches a segment after the result.
//
// Kafka stops at that segment even if its matching records are below the log start offset. This lookup continues with
// the next segment, so it never misses a record.
//
// If the remote log metadata shows that a remote segment may have a match, the error is [ErrRemote].
func (r *Reader) OffsetForTime(ts, upTo int64, trace *Trace) (TimestampOffset, bool, error) {
	return r.tiers.OffsetForTime(ts, upTo, trace)
}

// OffsetForTime is like [Reader.OffsetForTime], but also searches remote segments.
func (t TieredLog) OffsetForTime(ts, upTo int64, trace *Trace) (f TimestampOffset, ok bool, err error) {
	if trace == nil {
		trace = new(Trace)
	}
	for r := t.log; ; {
		trace.Reset()
		v := r.view.Load()
		corrections := r.env.Corrections()
		remote, err := t.remoteRange(v)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		f, ok, err = t.searchTime(v, remote, ts, upTo, trace)
		if errors.Is(err, ErrRemote) {
			return TimestampOffset{}, false, err
		}
		if r.env.Corrections() != corrections || t.outdated(v, &remote, err) {
			continue
		}
		r.afterRead()
		return f, ok && f.Offset < upTo, closedError(err)
	}
}

// searchTime returns the first matching record in one view of the log. The record may lie at or above upTo.
func (t TieredLog) searchTime(v *logView, remote remoteRange, ts, upTo int64, trace *Trace,
) (TimestampOffset, bool, error) {
	picker := segmentPicker{log: t.log, view: v, remote: remote, ts: ts, upTo: upTo, trace: trace}
	defer picker.release()
	return segment.OffsetForTime(ts, picker.next, &trace.Trace)
}

// MaxTimestamp returns the first record with the largest timestamp in the log. It returns false if the log is empty or
// that record is at or above upTo.
//
// Unlike in Kafka, records below the log start offset do not count (KAFKA-21425).
// If the record may be in a remote segment, the error is [ErrRemote].
func (r *Reader) MaxTimestamp(upTo int64) (TimestampOffset, bool, error) {
	return r.tiers.MaxTimestamp(upTo)
}

// MaxTimestamp is like [Reader.MaxTimestamp], but also searches remote segments.
func (t TieredLog) MaxTimestamp(upTo int64) (TimestampOffset, bool, error) {
	f, ok, err := t.storedMax()
	if ok && err == nil && f.Offset < t.log.StartOffset() {
		f, ok, err = t.remainingMax(f.Timestamp)
	}
	return f, ok && f.Offset < upTo, err
}

// DeletedMaxTimestamp returns the stored record with the largest timestamp if it is below the log start offset. It
// returns false if that record cannot be read, and reads nothing if the log starts with a whole segment.
func (r *Reader) DeletedMaxTimestamp() (TimestampOffset, bool) {
	if segments, err := r.Outline(); err != nil || segments[0].BaseOffset >= r.StartOffset() {
		return TimestampOffset{}, false
	}
	f, ok, err := r.tiers.storedMax()
	return f, ok && err == nil && f.Offset < r.StartOffset() && f.Timestamp >= 0
}

// remainingMax returns the first record with the largest timestamp at or above the log start offset, given an upper
// bound. No index has that timestamp, so it is a binary search with timestamp lookups. The last batch is usually the
// newest, so the first two lookups try its timestamp and the next one.
func (t TieredLog) remainingMax(atMost int64) (best TimestampOffset, found bool, err error) {
	guess := t.log.lastBatchTimestamp()
	for atLeast := int64(0); atLeast <= atMost; {
		ts := atLeast + (atMost-atLeast)/2
		if atLeast <= guess+1 && guess <= atMost {
			ts = max(guess, atLeast)
		}
		f, ok, err := t.OffsetForTime(ts, math.MaxInt64, nil)
		switch {
		case err != nil:
			return TimestampOffset{}, false, err
		case !ok:
			atMost = ts - 1
		case f.Timestamp >= atMost:
			return f, true, nil
		default:
			best = f
			found = true
			atLeast = f.Timestamp + 1
		}
	}
	return best, found, nil
}

// lastBatchTimestamp returns the largest timestamp of the last batch, or 0 if it cannot be read.
func (r *Reader) lastBatchTimestamp() int64 {
	end := r.EndOffset()
	for b, err := range r.Batches(context.Background(), Span{From: end - 1, To: end}) {
		if err == nil {
			return b.MaxTimestamp
		}
	}
	return 0
}

// storedMax returns the first record with the largest timestamp in the segments, even if it is deleted.
func (t TieredLog) storedMax() (f TimestampOffset, ok bool, err error) {
	for r := t.log; ; {
		v := r.view.Load()
		corrections := r.env.Corrections()
		remote, err := t.remoteRange(v)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		f, ok, err = t.searchMax(v, &remote)
		if errors.Is(err, errLowered) || r.env.Corrections() != corrections || t.outdated(v, &remote, err) {
			continue
		}
		r.afterRead()
		return f, ok, closedError(err)
	}
}

var errLowered = errors.New("the largest timestamp of the segment has decreased")

func (t TieredLog) searchMax(v *logView, remote *remoteRange) (TimestampOffset, bool, error) {
	r := t.log
	i, largest, err := r.maxima.newestSegment(v, r.StartOffset())
	if err != nil {
		return TimestampOffset{}, false, err
	}
	if f, ok, err := remote.maxTimestamp(largest); ok || err != nil {
		return f, ok, err
	}
	s := v.segments[i]
	if !r.acquire(v, s) {
		return TimestampOffset{}, false, errGone
	}
	defer s.Release()
	end, err := v.endOf(i)
	if err == nil && r.offline { // the time index may describe a corrupt batch after the log end
		end, err = s.Size()
	}
	if err != nil {
		return TimestampOffset{}, false, err
	}
	f, ok, err := s.MaxTimestamp(end)
	if now, loadErr := s.LargestTimestamp(); loadErr == nil && now < largest {
		r.maxima.reset()
		return TimestampOffset{}, false, errLowered
	}
	return f, ok, err
}

// Trace records the path of one lookup.
type Trace = logview.Trace
