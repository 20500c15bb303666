package commitlog

import (
	"errors"
	"math"
	"time"

	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/segment"
)

// maxPerDeletion limits the segments deleted in one step, because appends wait while they are removed from the segment
// list. Appends do not wait for the renaming of their files.
const maxPerDeletion = 64

// DeleteOldSegments deletes the expired segments and returns their number. If all have expired, it rolls first. The log
// start offset moves up to the first remaining segment, unless the deleted ones are in remote storage. See [Role] for
// replicas. It also deletes the expired cut-* files.
func (l *Log) DeleteOldSegments(now time.Time) (int, error) {
	total := 0
	for _, why := range []Reason{BelowStart, TooLarge, TooOld} {
		n, err := l.deleteAllExpired(why, now)
		total += n
		if err != nil {
			return total, err
		}
	}
	l.deleteExpiredCuts(now)
	// The last corrupt segment may be gone now, or the disk may have read a sector again.
	if err := l.settleUndecided(); err != nil {
		return total, err
	}
	if l.config().RemoteCopyEnabled() {
		return total, l.rollExpired(now)
	}
	return total, nil
}

// expiry is one application of a retention rule.
type expiry struct {
	why Reason
	now time.Time
	cfg *Config // configs with the local retention limits
	// below limits the deletion to segments that end at or before this offset. It applies only to tiered logs.
	below int64
	// follows leaves the decision to delete records to the leader.
	follows bool
}

// newExpiry uses the current configs. syncedTo is the result of syncLocalStart or syncLogStart.
func (l *Log) newExpiry(why Reason, now time.Time, syncedTo int64) expiry {
	e := expiry{why: why, now: now, cfg: l.config().Local(), below: math.MaxInt64}
	if e.keepsStart() {
		// Only a replay of the local segments can correct the state that was derived without a marker.
		e.below = l.DecidedUntil(min(l.uploadedBelow(), syncedTo))
	} else if e.cfg.RemoteStorageEnable {
		e.below = syncedTo
	}
	if !e.keepsStart() {
		e.now = l.ExpiryTime(now)
		e.follows = !l.leads()
	}
	return e
}

// keepsStart reports whether the records stay in the log, because only their local segments are deleted.
func (e expiry) keepsStart() bool { return e.cfg.RemoteCopyEnabled() && e.why != BelowStart }

// deleteAllExpired applies one retention rule. A tiered log first makes durable what must outlast the segments, and
// then deletes only as far as that step has covered.
func (l *Log) deleteAllExpired(why Reason, now time.Time) (total int, err error) {
	var syncedTo int64
	switch e := l.newExpiry(why, now, math.MaxInt64); {
	case e.keepsStart():
		syncedTo, err = l.syncLocalStart(e)
	case e.cfg.RemoteStorageEnable:
		syncedTo, err = l.syncLogStart(e)
	}
	for more := true; more && err == nil; {
		var n int
		n, more, err = l.deleteSomeExpired(why, now, syncedTo)
		total += n
		if n > 0 {
			l.startMoved()
		}
	}
	if total > 0 {
		l.o.Logger.Info("segments deleted", "count", total, "reason", string(why))
		// Writing the epochs once at the end is enough: entries for deleted offsets do no harm.
		err = errors.Join(err, l.lockAndFlushEpochs("delete segments of "), l.updateManifest())
	}
	return total, err
}

// deleteSomeExpired deletes up to maxPerDeletion segments. If more is true, the caller should call it again.
func (l *Log) deleteSomeExpired(why Reason, now time.Time, syncedTo int64) (n int, more bool, err error) {
	found := l.countExpired(why, now, syncedTo)
	l.renameMu.Lock()
	var renamed []deletedfiles.Entry
	if n, err = l.takeExpired(found); err == nil && n > 0 {
		err = l.flushEpochs("delete segments of ") // leftover epochs would make the deleted records look lost
	}
	if err == nil {
		if renamed, err = l.deleting.Rename(l.o.FS, l.Dir()); err != nil {
			err = l.failUnlessFull("delete segments of "+l.name, err)
		}
	}
	l.renameMu.Unlock()
	l.startQueuedTasks()
	l.removeLater(renamed)
	if errors.Is(err, ErrChanged) {
		return 0, true, nil
	}
	return n, err == nil && n >= maxPerDeletion, err
}

// expiredCount is the number of expired segments, together with the state that it was computed from.
type expiredCount struct {
	n          int
	err        error
	keepsStart bool

	// takeExpired compares these with the current state, to decide whether n still applies.
	view  *logView
	cfg   *Config
	leads bool
}

// countExpired may read the disk, so the caller holds no lock.
func (l *Log) countExpired(why Reason, now time.Time, syncedTo int64) expiredCount {
	c := expiredCount{view: l.view.Load(), cfg: l.config(), leads: l.leads()}
	e := l.newExpiry(why, now, syncedTo)
	c.n, c.err = l.expired(e, maxPerDeletion)
	c.keepsStart = e.keepsStart()
	return c
}

// takeExpired removes expired segments from the segment list. It returns ErrChanged if they must be counted again. The
// caller holds renameMu, and starts the queued tasks after releasing it, because the flush after a roll may run inline.
func (l *Log) takeExpired(c expiredCount) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return 0, err
	}
	v := l.view.Load()
	if v.generation != c.view.generation || v.segments[0] != c.view.segments[0] || l.config() != c.cfg ||
		l.leads() != c.leads {
		return 0, ErrChanged
	}
	if v.end != c.view.end { // the segment that was active may have new records
		c.n = min(c.n, len(c.view.segments)-1)
	}
	n := 0
	err := c.err
	if err == nil {
		n, err = l.takeOldest(min(c.n, maxPerDeletion), c.keepsStart)
	}
	if err != nil {
		return n, l.failUnlessFull("delete segments of "+l.name, err)
	}
	return n, nil
}

// expired returns how many segments have expired. It may stop counting at limit.
func (l *Log) expired(e expiry, limit int) (int, error) {
	cfg := e.cfg
	why := e.why
	if e.keepsStart() {
		if n := l.uploadedHoles(min(l.highWatermark.Load(), e.below)); n > 0 {
			return n, nil
		}
	}
	leftToLeader := e.follows && why != BelowStart
	unlimited := why == TooLarge && cfg.RetentionBytes < 0 || why == TooOld && cfg.RetentionMs < 0
	if leftToLeader || unlimited {
		return 0, nil // the rule is off, so avoid the I/O
	}
	segments, err := l.retentionCandidates(e, limit)
	if err != nil {
		return 0, err
	}
	return Retention{
		NowMs: e.now.UnixMilli(), StartOffset: l.StartOffset(), Config: cfg, Follows: e.follows,
		HighWatermark: min(l.highWatermark.Load(), e.below),
	}.Expired(why, segments), nil
}

// retentionCandidates loads only the facts that a reason needs. TooLarge needs the size of every segment. TooOld needs
// the timestamps of up to limit segments, and none after the first that has not expired, because later ones stay
// anyway.
func (l *Log) retentionCandidates(e expiry, limit int) ([]Candidate, error) {
	v := l.view.Load()
	why := e.why
	nowMs := e.now.UnixMilli()
	if why == TooLarge {
		limit = len(v.segments)
	}
	out := make([]Candidate, min(len(v.segments), limit))
	foundUnexpired := false
	for i, s := range v.segments[:len(out)] {
		// The size 1 stands for a size that the rule does not need.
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
			c.LargestTimestamp = math.MaxInt64
			if !foundUnexpired {
				c.LargestTimestamp, err = retentionTimestamp(s, e.cfg, nowMs)
			}
			if err != nil {
				return nil, err
			}
			foundUnexpired = foundUnexpired || c.LargestTimestamp >= nowMs-e.cfg.RetentionMs
		}
		out[i] = c
	}
	return out, nil
}

// retentionTimestamp returns the time from which the age of a local segment counts.
func retentionTimestamp(s *segment.Segment, cfg *Config, nowMs int64) (int64, error) {
	largest, err := segment.LargestOrModified(s)
	if err != nil || !cfg.AgesByFileTime(largest, nowMs) {
		return largest, err
	}
	modified, err := s.LastModified()
	return modified.UnixMilli(), err
}

// takeOldest removes the first n segments from the log and returns how many it removed. Unless keepsStart is set, it
// raises the log start offset first, so that a reader never finds a valid offset without its segment.
func (l *Log) takeOldest(n int, keepsStart bool) (int, error) {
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
	segments := l.view.Load().segments
	gone := segments[:n]
	kept := segments[n:]
	if !keepsStart {
		l.moveStartInMemory(kept[0].BaseOffset())
	}
	l.publish(func(v *logView) { v.segments = kept })
	l.o.Metrics.SegmentsDeleted.Add(int64(n))
	for _, s := range gone {
		snapshot := l.writer.producers.DetachSnapshot(s.BaseOffset())
		l.deleting.Add(deletedfiles.Entry{Segment: s, Snapshot: snapshot})
	}
	return n, nil
}
