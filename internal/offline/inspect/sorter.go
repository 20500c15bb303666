package inspect

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"unsafe"
)

// Sorter sorts lines. The last record of a log can belong first, so nothing can be written before all lines are known.
// Lines that exceed the memory limit go to a temporary file in sorted runs, which are merged at the end. It must be
// closed.
type Sorter struct {
	MemoryBytes int // 0 means 16 MiB

	order     func(a, b *Line) int
	redundant func(a, b *Line) bool // of two consecutive lines, the second is dropped if this is true; may be nil
	limit     int64                 // 0 means no limit

	lines  []*Line
	held   int   // bytes of memory in lines
	cutoff *Line // limit lines are known to sort at or before this one
	runs   runFile
	err    error // the first error of the file
}

// NewTimeSorter returns a sorter by timestamp, topic, partition and offset. It keeps only the first limit lines, unless
// limit is 0.
func NewTimeSorter(limit int64) *Sorter {
	return &Sorter{limit: limit, order: func(a, b *Line) int {
		if a.Timestamp != b.Timestamp {
			return cmp.Compare(a.Timestamp, b.Timestamp)
		}
		return cmp.Or(a.Compare(b.TopicPartition), cmp.Compare(a.Offset, b.Offset))
	}}
}

func (s *Sorter) memory() int { return cmp.Or(s.MemoryBytes, 16<<20) }

// Add copies a line. After an error, all calls fail.
func (s *Sorter) Add(l Line) error {
	if s.err != nil || s.cutoff != nil && s.order(&l, s.cutoff) > 0 {
		return s.err
	}
	own := new(Line)
	own.copyFrom(&l)
	s.lines = append(s.lines, own)
	s.held += own.heldBytes()
	if s.held >= s.memory() {
		s.sort()
		if s.held >= s.memory()/2 {
			s.spill()
		}
	}
	return s.err
}

// copyFrom makes l a copy of another line, and reuses its buffers.
func (l *Line) copyFrom(other *Line) {
	key, text := append(l.Key[:0], other.Key...), append(l.Text[:0], other.Text...)
	*l = Line{other.TopicPartition, other.LineInfo, key, text}
}

func (l *Line) heldBytes() int { return int(unsafe.Sizeof(*l)) + cap(l.Key) + cap(l.Text) }

// sort sorts the lines in memory, and drops those that are redundant or beyond the limit.
func (s *Sorter) sort() {
	slices.SortFunc(s.lines, s.order)
	if s.redundant != nil {
		s.lines = slices.CompactFunc(s.lines, s.redundant)
	}
	if s.limit > 0 && int64(len(s.lines)) >= s.limit {
		s.lines = slices.Delete(s.lines, int(s.limit), len(s.lines))
		s.cutoff = s.lines[s.limit-1]
	}
	s.held = 0
	for _, l := range s.lines {
		s.held += l.heldBytes()
	}
}

// spill moves the sorted lines from memory to the file.
func (s *Sorter) spill() {
	if err := s.runs.write(s.lines); err != nil {
		s.err = fmt.Errorf("sort the result: %w; narrow the search, or set TMPDIR to a directory with room for the output",
			err)
	}
	clear(s.lines)
	s.lines = s.lines[:0]
	s.held = 0
}

// Finish calls visit with the lines in order. A line is valid only during the call.
func (s *Sorter) Finish(visit func(Line) error) error {
	s.sort()
	if !s.runs.empty() && len(s.lines) > 0 {
		s.spill()
	}
	if s.err != nil {
		return s.err
	}
	if !s.runs.empty() {
		return s.merge(visit)
	}
	for _, l := range s.lines {
		if err := visit(*l); err != nil {
			return err
		}
	}
	return nil
}

func (s *Sorter) merge(visit func(Line) error) error {
	var previous *Line
	left := cmp.Or(s.limit, math.MaxInt64)
	for l, err := range s.runs.merge(s.order, s.memory()) {
		if err != nil {
			return err
		}
		if s.redundant != nil {
			if previous != nil && s.redundant(previous, l) {
				continue
			}
			previous = cmp.Or(previous, new(Line))
			previous.copyFrom(l)
		}
		if err := visit(*l); err != nil {
			return err
		}
		if left--; left == 0 {
			break
		}
	}
	return nil
}

// Close frees the temporary file.
func (s *Sorter) Close() { s.runs.close() }
