package segment

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/index"
)

// Savepoint is the state of a segment before an append.
type Savepoint struct {
	size                       int64
	point                      appendPoint
	largest                    index.TimeEntry
	largestKnown, firstTsKnown bool
}

// Savepoint returns the current state for [Segment.Undo]. Only the writer may call it.
func (s *Segment) Savepoint() (Savepoint, error) {
	size, err := s.Size()
	if err != nil {
		return Savepoint{}, err
	}
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	p := Savepoint{size: size, point: s.writer.appendPoint, firstTsKnown: s.writer.firstTsKnown}
	p.largest, p.largestKnown = s.cachedLargest()
	return p, nil
}

// Undo removes everything that was written since a savepoint, including a partial write, so that the segment survives
// a full disk. The second argument is the first offset written. No reader may have seen these batches.
func (s *Segment) Undo(p Savepoint, from int64) error {
	s.writer.mu.Lock()
	defer s.writer.mu.Unlock()
	defer s.dropTimeSteps()
	defer s.flush.dirty.Store(true)
	f := s.files()
	err := f.log.Truncate(p.size)
	if err == nil && s.writer.preallocated {
		err = f.log.Truncate(s.cfg.PreallocateBytes)
	}
	if s.has(HasIndex) {
		err = errors.Join(err, f.offsets.Truncate(from))
	}
	if err = errors.Join(err, f.times.Truncate(from)); err != nil {
		return fmt.Errorf("undo an append to segment %020d: %w", s.base, err)
	}
	s.size.Store(p.size)
	if s.writer.indexedTo > p.size {
		s.summary.truncate(s, p.size)
	}
	s.writer.appendPoint, s.writer.firstTsKnown = p.point, p.firstTsKnown
	s.largest.mu.Lock()
	defer s.largest.mu.Unlock()
	s.largest.entry, s.largest.known = p.largest, p.largestKnown
	return nil
}
