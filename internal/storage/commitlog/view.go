package commitlog

import (
	"errors"

	"tidemark/internal/storage/commitlog/internal/logstart"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
)

// logView is an immutable snapshot of the log for readers: its segments (at least one, oldest first) and bounds.
type logView struct {
	// segments have increasing base offsets. Compaction and corruption leave offsets without records, but no overlaps.
	segments []*segment.Segment
	// start is the log start offset. It is between the first base offset and the log end offset, possibly inside a batch.
	// Only in a tiered log can it be lower. Retention and SetStartOffset raise it before they delete segments, so every
	// offset at or above it is in a local or remote segment. See [Log] for how a truncation breaks this order. A Reader
	// from [OpenReader] trusts the checkpoint, so its start offset may exceed the log end if records were lost.
	start *logstart.State
	// end is the log end offset, at least the base offset of the last segment. An append raises it after its batches
	// are written and indexed. It may lie above the last record, for example after a truncation inside a batch.
	end int64
	// endPos is the length of the batches below end in the last segment. The file is longer while an append is in
	// progress, so readers stop here and never ask that segment for its size.
	endPos int64
	// generation is incremented whenever a truncation or compaction changes existing batches. Appends, rolls and retention
	// do not change it. A reader that sees it change starts over.
	generation uint64
	// restoringBelow is the end offset of an edit while its derived state is staged (replace_derived.go). Meanwhile the
	// transaction indexes may not match lower offsets, and the recovery point stays, because the staged files do not
	// cover later appends. It is 0 at other times.
	restoringBelow int64
}

func (v *logView) active() *segment.Segment { return v.segments[len(v.segments)-1] }

// floor returns the index of the last segment whose base offset is at most offset, or -1.
func (v *logView) floor(offset int64) int { return logview.Floor(v.segments, offset) }

// endOf returns the length of segment i in bytes.
func (v *logView) endOf(i int) (int64, error) {
	if i == len(v.segments)-1 {
		return v.endPos, nil
	}
	return v.segments[i].Size()
}

// nextOffset returns the base offset of the segment after segment i, or the log end offset.
func (v *logView) nextOffset(i int) int64 {
	if i+1 < len(v.segments) {
		return v.segments[i+1].BaseOffset()
	}
	return v.end
}

// Generation changes whenever existing batches are truncated or replaced.
func (r *Reader) Generation() uint64 { return r.view.Load().generation }

// errGone means that a segment cannot be acquired, because the view is out of date or the log is closed.
var errGone = errors.New("segment is gone")

// acquire takes a reference on a segment of view v. It returns false if the segment is gone or the view is out of date.
//
// The order matters. A truncation first publishes its view and then replaces the segment if a reader holds it.
// A reader first takes its reference and then checks the view, so at least one of the two sees the other. Without the
// check, the reader would scan up to an end that no longer exists and record the missing bytes as corruption.
func (r *Reader) acquire(v *logView, s *segment.Segment) bool {
	if !s.Acquire() {
		return false
	}
	if r.tiers.log.view.Load().generation != v.generation {
		s.Release()
		return false
	}
	return true
}

func release(segments []*segment.Segment) {
	for _, s := range segments {
		s.Release()
	}
}

// outdated reports whether the caller must discard a result from view v and try again: the log was truncated or
// compacted in the meantime, or retention deleted a segment and may have caused err.
func (r *Reader) outdated(v *logView, err error) bool {
	if err != nil { // a truncation in progress may be the cause, so wait for its final view
		r.truncateMu.Lock()
		defer r.truncateMu.Unlock()
	}
	now := r.view.Load()
	return now.generation != v.generation || err != nil && now.segments[0] != v.segments[0]
}

// closedError turns errGone into ErrClosed, the only cause left if the view is not outdated.
func closedError(err error) error {
	if errors.Is(err, errGone) {
		return ErrClosed
	}
	return err
}

func (r *Reader) currentSegments() []*segment.Segment { return r.view.Load().segments }

// setSegments publishes the segments before the log end is known, because the recovery of one reads the earlier ones.
func (r *Reader) setSegments(segments []*segment.Segment) {
	r.publish(func(v *logView) { v.segments = segments })
}

// publish replaces the view with a changed copy. The caller holds Log.mu, or is loading the log.
func (r *Reader) publish(change func(*logView)) { amend(&r.view, change) }

func (r *Reader) start() *logstart.State { return r.view.Load().start }

func (r *Reader) setStart(s logstart.State) { r.publish(func(v *logView) { v.start = &s }) }
