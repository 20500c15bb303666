package segment

import (
	"errors"
	"io"
	"slices"
	"syscall"
	"time"
)

const (
	// pageBytes is the unit in which the page cache reads a file, and therefore fails to read it.
	pageBytes = 4096
	// unreadableFill replaces unreadable bytes. Zeros would look like preallocated space or a valid base offset.
	unreadableFill = 0xff
	// unreadableBackoff is the time between attempts to read such bytes again, because each can stall the disk.
	unreadableBackoff = 5 * time.Second

	reasonUnreadable = "unreadable sector (input/output error)"
)

// failedReads records the reads of the log that the disk has failed.
type failedReads struct {
	from, to int64 // covers all of them
	last     time.Time
}

// isUnreadable reports whether a read failed because of the stored bytes. File systems with checksums report EBADMSG.
func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG)
}

// Log returns a reader of the .log file. It replaces the bytes of unreadable sectors, so that a scan finds corruption
// there and can still read the batches on both sides. A read of truncated bytes returns [ErrChanged].
func (s *Segment) Log() io.ReaderAt { return logReader{s} }

type logReader struct{ s *Segment }

func (r logReader) ReadAt(p []byte, pos int64) (int, error) {
	n, err := readFilling(r.s.files().log, p, pos, r.s.noteUnreadable)
	if r.s.truncatedBefore(pos + int64(len(p))) {
		return 0, errReplaced
	}
	return n, err
}

// FillUnreadable is like [Segment.Log], for a .log file that is not open as a segment.
func FillUnreadable(log io.ReaderAt) io.ReaderAt { return fillingReader{log} }

type fillingReader struct{ log io.ReaderAt }

func (r fillingReader) ReadAt(p []byte, pos int64) (int, error) {
	return readFilling(r.log, p, pos, func(int64, int64) {})
}

// readFilling replaces the bytes of each unreadable page, and passes their range to filled.
func readFilling(log io.ReaderAt, p []byte, pos int64, filled func(from, to int64)) (int, error) {
	n, err := log.ReadAt(p, pos)
	if err == nil || !isUnreadable(err) {
		return n, err
	}
	for n < len(p) {
		at := pos + int64(n)
		page := p[n:min(len(p), n+int(pageBytes-at%pageBytes))]
		if got, err := log.ReadAt(page, at); isUnreadable(err) {
			for i := range page {
				page[i] = unreadableFill
			}
			filled(at, at+int64(len(page)))
		} else if err != nil {
			return n + got, err
		}
		n += len(page)
	}
	return n, nil
}

func (s *Segment) noteUnreadable(from, to int64) {
	s.content.update(func(f *contentInfo) {
		u := &f.unreadable
		if u.to == 0 {
			u.from = from
		}
		u.from = min(u.from, from)
		u.to = max(u.to, to)
		u.last = s.env.Clock()
	})
}

// unreadable reports whether the disk may have failed to read some of the bytes [from, to).
func (s *Segment) unreadable(from, to int64) bool {
	u := &s.content.load().unreadable
	return from < u.to && u.from < to
}

// IsUnreadable reports whether the cause is a failed read, which may be temporary.
func (c Corruption) IsUnreadable() bool { return c.Err.Reason == reasonUnreadable }

// retryDue reports whether unreadableBackoff has passed since a failed read, and if so starts it again.
func (s *Segment) retryDue() (due bool) {
	if s.content.load().unreadable.last.IsZero() {
		return false
	}
	now := s.env.Clock()
	s.content.update(func(f *contentInfo) {
		if due = now.Sub(f.unreadable.last).Abs() >= unreadableBackoff; due {
			f.unreadable.last = now
		}
	})
	return due
}

// RetryUnreadable forgets the corrupt ranges that were unreadable and can be read again, as after an outage of network
// storage.
func (s *Segment) RetryUnreadable() error {
	if !s.Corrupt() || !s.retryDue() {
		return nil
	}
	var intact []int64
	for _, c := range s.knownCorruption() {
		if !c.IsUnreadable() {
			continue
		}
		if eachChunk(s.files().log, c.Pos, c.End, func(int64, []byte) error { return nil }) == nil {
			intact = append(intact, c.Pos)
		}
	}
	if len(intact) == 0 {
		return nil
	}
	// Forget the failed reads, so that other corruption in their range is not retried forever.
	s.content.update(func(f *contentInfo) {
		f.unreadable.from = 0
		f.unreadable.to = 0
	})
	return s.reindex(intact, "sectors of the log are readable again")
}

// reindex forgets the corrupt ranges that start at the given positions. The summary and the indexes may lack their
// batches, so readers must stop trusting those first.
func (s *Segment) reindex(intact []int64, reason string) error {
	if sum := s.summary.load(s); sum != nil {
		s.summary.discard(sum, errors.New(reason))
	}
	defer s.env.corrections.Add(1) // the largest timestamp may change
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	s.current.update(func(f *fileSet) {
		f.level = unchecked
		f.txnLevel = unchecked
		f.seal = sealAbsent
		f.mustRebuild = true
	})
	s.forgetCorruption(func(c Corruption) bool { return slices.Contains(intact, c.Pos) })
	return s.backend.rebuildLocked(reason)
}
