package commitlog

import (
	"errors"
	"math"
	"time"

	"tidemark/internal/storage/segment"
)

// Candidate describes a segment for the retention rules.
type Candidate struct {
	SizeBytes        int64
	LargestTimestamp int64 // ms
	// NextBase is the base offset of the next segment, or the log end offset for the last segment.
	NextBase int64
	Last     bool
}

// Retention applies the retention rules. It does no I/O, so the offline tools can use it for predictions.
type Retention struct {
	NowMs         int64
	StartOffset   int64
	HighWatermark int64
	Config        *Config
}

// Reason names the rule under which a segment is deleted.
type Reason string

// The reasons, in the order in which they are checked.
const (
	BelowStart Reason = "log start offset"
	TooLarge   Reason = "retention.bytes"
	TooOld     Reason = "retention.ms"
)

// Expired returns how many of the oldest segments can be deleted for one reason. It stops at the first segment that
// must stay. Records at or above the high watermark always stay, and so does an empty last segment.
func (r Retention) Expired(why Reason, segments []Candidate) int {
	goes := r.rule(why, segments)
	n := 0
	for _, c := range segments {
		if c.Last && c.SizeBytes == 0 || r.HighWatermark < c.NextBase || !goes(c) {
			break
		}
		n++
	}
	return n
}

func (r Retention) rule(why Reason, segments []Candidate) func(Candidate) bool {
	switch {
	case why == BelowStart:
		return func(c Candidate) bool { return !c.Last && c.NextBase <= r.StartOffset }
	case !r.Config.CleanupPolicy.Delete():
	case why == TooLarge && r.Config.RetentionBytes >= 0:
		excess := -r.Config.RetentionBytes
		for _, c := range segments {
			excess += c.SizeBytes
		}
		return func(c Candidate) bool {
			excess -= c.SizeBytes // the remaining size must not fall below the limit
			return excess >= 0
		}
	case why == TooOld && r.Config.RetentionMs >= 0:
		return func(c Candidate) bool { return r.NowMs-c.LargestTimestamp > r.Config.RetentionMs }
	}
	return func(Candidate) bool { return false }
}

// maxPerDeletion limits the segments deleted in one step, because appends wait while they are taken out of the view.
// Appends do not wait for the renaming of their files.
const maxPerDeletion = 64

// DeleteOldSegments deletes the expired segments and returns their number. If all have expired, it rolls first. The log
// start offset moves up to the first remaining segment.
func (l *Log) DeleteOldSegments(now time.Time) (int, error) {
	total := 0
	for _, why := range []Reason{BelowStart, TooLarge, TooOld} {
		n, err := l.deleteAllExpired(why, now)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// OnRetention makes DeleteOldSegments call moved when it may have raised the log start offset. The log holds no lock
// then. It is the only change of the offsets that the owner of the log does not make itself.
func (l *Log) OnRetention(moved func()) { l.onRetention.Store(&moved) }

func (l *Log) deleteAllExpired(why Reason, now time.Time) (total int, err error) {
	// Load sizes and timestamps now, so that appends need not wait for that I/O later.
	_, _ = l.expired(why, now, math.MaxInt)
	for more := true; more && err == nil; {
		var n int
		n, more, err = l.deleteSomeExpired(why, now)
		total += n
		if moved := l.onRetention.Load(); n > 0 && moved != nil {
			(*moved)()
		}
	}
	if total > 0 {
		l.o.Logger.Info("segments deleted", "count", total, "reason", string(why))
		// Writing the epochs once at the end is enough: entries for deleted offsets do no harm.
		err = errors.Join(err, l.flushEpochsUnlocked("delete segments of "))
	}
	return total, err
}

// deleteSomeExpired deletes up to maxPerDeletion segments. If more is true, the caller should call it again.
func (l *Log) deleteSomeExpired(why Reason, now time.Time) (n int, more bool, err error) {
	l.deleting.renameMu.Lock()
	var done []removedSegment
	if n, err = l.takeExpired(why, now); err == nil && n > 0 && l.o.Replicated {
		err = l.flushEpochs("delete segments of ") // epochs that outlast their segments are a sign of holes
	}
	if err == nil {
		if done, err = l.renameRemoved(); err != nil {
			err = l.failUnlessFull("delete segments of "+l.name, err)
		}
	}
	l.deleting.renameMu.Unlock()
	l.removeLater(done)
	return n, err == nil && n >= maxPerDeletion, err
}

// takeExpired takes expired segments out of the view. The caller holds renameMu.
func (l *Log) takeExpired(why Reason, now time.Time) (int, error) {
	l.mu.Lock()
	defer l.unlock()
	if err := l.writable(); err != nil {
		return 0, err
	}
	expired, err := l.expired(why, now, maxPerDeletion)
	n := 0
	if err == nil {
		n, err = l.takeFirst(min(expired, maxPerDeletion))
	}
	if err != nil {
		return n, l.failUnlessFull("delete segments of "+l.name, err)
	}
	return n, nil
}

// expired returns how many segments have expired for a reason. It may stop counting at most.
func (l *Log) expired(why Reason, now time.Time, most int) (int, error) {
	cfg := l.cfg.Load()
	if why == TooLarge && cfg.RetentionBytes < 0 || why == TooOld && cfg.RetentionMs < 0 {
		return 0, nil // the rule is off, so avoid the I/O
	}
	segments, err := l.candidates(why, now.UnixMilli()-cfg.RetentionMs, most)
	if err != nil {
		return 0, err
	}
	return Retention{
		NowMs: now.UnixMilli(), StartOffset: l.StartOffset(), HighWatermark: l.highWatermark.Load(), Config: cfg,
	}.Expired(why, segments), nil
}

// candidates loads only the facts that a reason needs. TooLarge needs the size of every segment. TooOld needs the
// timestamps of up to most segments, and none after the first that reaches since, because later segments stay anyway.
func (l *Log) candidates(why Reason, since int64, most int) ([]Candidate, error) {
	v := l.view.Load()
	if why == TooLarge {
		most = len(v.segments)
	}
	out := make([]Candidate, min(len(v.segments), most))
	stays := false
	for i, s := range v.segments[:len(out)] {
		c := Candidate{NextBase: v.end, Last: i == len(v.segments)-1, SizeBytes: 1}
		if !c.Last {
			c.NextBase = v.segments[i+1].BaseOffset()
		}
		var err error
		if c.Last || why == TooLarge {
			if c.SizeBytes, err = v.endOf(i); err != nil {
				return nil, err
			}
		}
		if why == TooOld {
			if c.LargestTimestamp = math.MaxInt64; !stays {
				c.LargestTimestamp, err = largestOrModified(s)
			}
			if err != nil {
				return nil, err
			}
			stays = stays || c.LargestTimestamp >= since
		}
		out[i] = c
	}
	return out, nil
}

// largestOrModified returns the largest timestamp of a segment or, if it has none, the modification time of its file.
func largestOrModified(s *segment.Segment) (int64, error) {
	largest, err := s.Largest()
	if err != nil || largest >= 0 {
		return largest, err
	}
	modified, err := s.LastModified()
	return modified.UnixMilli(), err
}

// takeFirst takes the first n segments out of the view and returns how many it took. It raises the log start offset
// first, so that a reader never finds a valid offset without its segment.
func (l *Log) takeFirst(n int) (int, error) {
	if v := l.view.Load(); n == len(v.segments) {
		if err := l.roll(v.end); IsFull(err) {
			n-- // keep the active segment until there is space for a new one
		} else if err != nil {
			return 0, err
		}
	}
	if n == 0 {
		return 0, nil
	}
	v := *l.view.Load()
	gone := v.segments[:n]
	v.segments = v.segments[n:]
	l.moveStartInMemory(v.segments[0].BaseOffset())
	l.view.Store(&v)
	l.o.Metrics.SegmentsDeleted.Add(int64(n))
	for _, s := range gone {
		snapshot := l.writer.producers.DetachSnapshot(s.BaseOffset())
		l.deleting.toRename = append(l.deleting.toRename, removedSegment{segment: s, snapshot: snapshot})
	}
	return n, nil
}

// SetStartOffset raises the log start offset, for DeleteRecords or to follow the leader. It ignores a lower offset, and
// returns an *[OffsetOutOfRangeError] for an offset above the log end. The next [Log.DeleteOldSegments] deletes the
// segments below it.
func (l *Log) SetStartOffset(offset int64) error {
	l.deleting.renameMu.Lock() // not flushMu, which would make a follower wait for the sync of a whole segment
	defer l.deleting.renameMu.Unlock()
	if err := l.moveStart(offset); err != nil {
		return err
	}
	return l.flushEpochs("move start of ")
}

func (l *Log) moveStart(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if end := l.EndOffset(); offset > end {
		return &OffsetOutOfRangeError{Requested: offset, Start: l.StartOffset(), End: end}
	}
	l.moveStartInMemory(offset)
	return nil
}

func (l *Log) moveStartInMemory(offset int64) {
	if offset <= l.StartOffset() {
		return
	}
	l.start.Store(offset)
	l.recoveryPoint.Store(max(l.RecoveryPoint(), offset))
	l.highWatermark.Store(max(l.highWatermark.Load(), offset))
	l.epochs.TruncateFromStart(offset)
	l.writer.producers.SetLogStartOffset(offset)
	l.refreshFirstUnstable()
}
