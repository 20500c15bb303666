package commitlog

import (
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
)

// scrubState holds the progress of the background checksum verification between calls to [Log.Scrub].
type scrubState struct {
	recheck    *segment.Recheck // the check in progress; used only by the scrubbing goroutine
	restart    atomic.Bool      // a truncation has made the position of recheck meaningless
	unreadable sync.Map         // base offsets of the segments to skip
}

// sealCheckCost is the number of bytes that opening a segment counts toward the read limit of [Log.Scrub].
const sealCheckCost = 32 << 10

// seal stores the timestamp summary of an inactive segment, and its seal (verification record) if the whole segment is
// verified. A failure is harmless: without a seal, the segment is checked again when it is first used after a restart.
func (l *Log) seal(s *segment.Segment) {
	l.sealMu.Lock()
	defer l.sealMu.Unlock()
	if !l.sealable(s) {
		return
	}
	l.requestKeyIndexes()
	if s.StoreSummary(); s.Sealed() {
		return
	}
	seal, ok, err := s.Seal()
	if err == nil && ok {
		if err = l.seals.put(seal, l.now()); err == nil {
			s.SetSealed()
			l.o.Metrics.Seals.Add(1)
		}
	}
	if err != nil {
		l.o.Logger.Warn("cannot save a segment's verification record", "segment", s.BaseOffset(), "error", err)
	}
}

func (l *Log) sealable(s *segment.Segment) bool {
	return !s.Deleted() && !l.closed.Load() && l.failure.Load() == nil
}

// reseal replaces the seal of a segment that was read again. If no new seal can be made, it invalidates the old seal,
// which would otherwise hide the new findings after a restart.
func (l *Log) reseal(s *segment.Segment) {
	l.sealMu.Lock()
	defer l.sealMu.Unlock()
	if !l.sealable(s) {
		return
	}
	seal, ok, err := s.Seal()
	if err == nil && ok {
		err = l.seals.put(seal, l.now())
	} else {
		err = errors.Join(err, l.seals.invalidate(s.BaseOffset(), l.now()))
	}
	if err != nil {
		l.o.Logger.Warn("cannot save a segment's verification record; it is read again after a restart",
			"segment", s.BaseOffset(), "error", err)
	}
}

// Scrub checks and seals the inactive segments, oldest first. It reads the parts that are not verified yet, and the
// whole segment if it lacks a summary or its seal is older than [Options.RereadAfter].
//
// It stops after about budget bytes and returns the bytes read, including a fixed cost for each segment. done means
// that nothing is left. After an I/O error, the segment is skipped until the log is reopened. Only one goroutine may
// scrub a log.
func (l *Log) Scrub(budget int64) (read int64, done bool, err error) {
	if l.closed.Load() {
		return 0, true, ErrClosed
	}
	v := l.view.Load()
	for i, s := range v.segments[:len(v.segments)-1] {
		_, unreadable := l.scrub.unreadable.Load(s.BaseOffset())
		if unreadable || s.HasHoles() || s.Sealed() && s.Summarized() && !l.rereadDue(s) {
			continue
		}
		if !l.acquire(v, s) {
			if l.outdated(v, errGone) {
				return read, false, nil
			}
			continue // the log was closed
		}
		n, whole, err := l.scrubSegment(s, max(budget-read, 1))
		s.Release()
		read += n + sealCheckCost
		if err != nil {
			l.scrub.recheck = nil
			if l.closed.Load() { // the directory may have been renamed
				return read, true, ErrClosed
			}
			if l.outdated(v, err) {
				return read, false, nil
			}
			l.scrub.unreadable.Store(s.BaseOffset(), nil)
			return read, false, err
		}
		if whole {
			l.scrubSnapshot(v, i+1)
		}
		if !whole || read >= budget {
			return read, false, nil
		}
	}
	return read, true, nil
}

// scrubSegment reads up to budget bytes of a segment. whole means that the segment is finished.
func (l *Log) scrubSegment(s *segment.Segment, budget int64) (read int64, whole bool, err error) {
	needsSummary, err := s.NeedsSummary()
	if err != nil {
		return 0, false, err
	}
	if !needsSummary {
		if read, whole, err = s.Scrub(budget); err != nil || !whole {
			return read, false, err
		}
		l.seal(s)
		if !s.Sealed() || !l.rereadDue(s) { // s.Scrub may have accepted a stored seal that is too old
			return read, true, nil
		}
	}
	if l.scrub.restart.Swap(false) || l.scrub.recheck == nil || l.scrub.recheck.Segment() != s {
		l.scrub.recheck = s.Recheck()
	}
	n, whole, err := l.scrub.recheck.Step(max(budget-read, 1))
	if err == nil && whole {
		l.scrub.recheck = nil
		if s.Sealed() {
			l.reseal(s)
			l.o.Metrics.Reread.Add(1)
		} else {
			l.seal(s)
		}
	}
	return read + n, whole, err
}

// rereadDue reports whether a sealed segment should be read again. A hash of its name shortens the interval by up to a
// quarter, so that segments sealed together, as at the first startup, drift apart. A verification time in the future
// means that the clock was wrong, so that segment is due too.
func (l *Log) rereadDue(s *segment.Segment) bool {
	after := l.o.RereadAfter.Milliseconds()
	if after <= 0 {
		return false
	}
	name := layout.FileName(s.BaseOffset(), l.name)
	earlier := float64(after/4) * float64(crc32.ChecksumIEEE([]byte(name))) / (1 << 32)
	age := l.now() - l.seals.date(s.BaseOffset())
	return age < 0 || age >= after-int64(earlier)
}

// Reread checks a whole segment again after the caller has found corruption in it, so that [segment.Segment.Corruption]
// is complete. It calls pace with the size of each step and stops if pace fails. Other errors are I/O errors.
func (l *Log) Reread(s *segment.Segment, pace func(bytes int) error) error {
	return l.finishRecheck(s.Recheck(), pace)
}

func (l *Log) finishRecheck(r *segment.Recheck, pace func(bytes int) error) error {
	for whole := false; !whole; {
		n, done, err := r.Step(rereadStep)
		if err == nil {
			err = pace(int(n))
		}
		if err != nil {
			return err
		}
		whole = done
	}
	l.reseal(r.Segment())
	return nil
}

// rereadStep is the number of bytes that Reread reads between two calls of pace.
const rereadStep = 1 << 20

// CountVerified returns the number of verified segments and of all segments. A segment with a stored seal counts only
// once that seal has been loaded.
func (l *Log) CountVerified() (verified, total int) {
	v := l.view.Load()
	for _, s := range v.segments {
		if s.Verified() {
			verified++
		}
	}
	return verified, len(v.segments)
}
