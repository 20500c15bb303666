package commitlog

import (
	"errors"
	"hash/crc32"
	"sync"
	"sync/atomic"

	"tidemark/internal/layout"
	"tidemark/internal/segment"
)

// scrubState carries a scrub from one call of [Log.Scrub] to the next.
type scrubState struct {
	recheck    *segment.Recheck // in progress; only the scrubbing goroutine uses it
	restart    atomic.Bool      // a truncation has made the position of recheck meaningless
	unreadable sync.Map         // base offsets of the segments to skip
}

// sealCheckCost is what a scrub counts for opening a segment, in bytes.
const sealCheckCost = 32 << 10

// seal stores the seal of a segment that takes no more appends, if all of it is proven. A seal that cannot be stored
// costs no more than the next first use.
func (l *Log) seal(s *segment.Segment) {
	if s.Sealed() || !l.sealable(s) {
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
		l.o.Logger.Warn("a segment cannot be sealed", "segment", s.BaseOffset(), "error", err)
	}
}

func (l *Log) sealable(s *segment.Segment) bool {
	return !s.Deleted() && !l.closed.Load() && l.failure.Load() == nil
}

// sealAgain replaces the seal of a segment that was read again. The old one must not outlive what was found.
func (l *Log) reseal(s *segment.Segment) {
	if !l.sealable(s) {
		return
	}
	seal, ok, err := s.Seal()
	if err == nil && ok {
		err = l.seals.put(seal, l.now())
	} else {
		err = errors.Join(err, l.seals.void(s.BaseOffset(), l.now()))
	}
	if err != nil {
		l.o.Logger.Warn("a segment cannot be sealed; it is read again after the next start", "segment", s.BaseOffset(),
			"error", err)
	}
}

// Scrub reads the segments that take no more appends, oldest first: what was not read yet, and whole those that were
// sealed longer than [Options.RereadAfter] ago. It seals them. It reads about budget bytes and returns how many it
// read, the opening of a segment counted as some; done says that nothing is left to read. A segment that cannot be
// read is passed over until the log is opened again. Errors are the disk's. Only one goroutine may scrub a log.
func (l *Log) Scrub(budget int64) (read int64, done bool, err error) {
	if l.closed.Load() {
		return 0, true, ErrClosed
	}
	v := l.view.Load()
	for _, s := range v.segments[:len(v.segments)-1] {
		_, unreadable := l.scrub.unreadable.Load(s.BaseOffset())
		if unreadable || s.Sealed() && !l.rereadDue(s) {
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
			if l.outdated(v, err) {
				return read, false, nil
			}
			l.scrub.unreadable.Store(s.BaseOffset(), nil)
			return read, false, err
		}
		if !whole || read >= budget {
			return read, false, nil
		}
	}
	return read, true, nil
}

// scrubSegment reads up to budget bytes of a segment; whole says that nothing of it is left to read.
func (l *Log) scrubSegment(s *segment.Segment, budget int64) (read int64, whole bool, err error) {
	if !s.Sealed() {
		if read, whole, err = s.Scrub(budget); err != nil || !whole {
			return read, false, err
		}
		l.seal(s)
		if !s.Sealed() || !l.rereadDue(s) { // else it had a seal, which is old
			return read, true, nil
		}
	}
	if l.scrub.restart.Swap(false) || l.scrub.recheck == nil || l.scrub.recheck.Segment() != s {
		l.scrub.recheck = s.Recheck()
	}
	n, whole, err := l.scrub.recheck.Step(max(budget-read, 1))
	if err == nil && whole {
		l.scrub.recheck = nil
		l.reseal(s)
		l.o.Metrics.Reread.Add(1)
	}
	return read + n, whole, err
}

// due reports whether a sealed segment is to be read again. Segments that were sealed together, as at the first start
// over a directory, come up over a quarter of the time, and so ever further apart. One that is dated in the future was
// sealed under a wrong clock.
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

// Reread reads a segment as if nothing was known of it, for somebody who found damage there: [segment.Segment.Damage]
// then tells all of it. pace is called with each number of bytes read; its error ends the reading. Other errors are
// the disk's.
func (l *Log) Reread(s *segment.Segment, pace func(bytes int) error) error {
	r := s.Recheck()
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
	l.reseal(s)
	return nil
}

// rereadStep is how many bytes Reread reads at once.
const rereadStep = 1 << 20

// Proven counts the segments of which every batch is known to have the right checksum, or to be damaged, and all. A
// segment whose seal nobody has asked for yet does not count.
func (l *Log) Proven() (proven, total int) {
	v := l.view.Load()
	for _, s := range v.segments {
		if s.Proven() {
			proven++
		}
	}
	return proven, len(v.segments)
}
