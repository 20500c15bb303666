package segment

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/index"
)

// These checks read only an index, and fail unless its entries increase.

const (
	// wholeIndexBytes is the size of the largest index file that checkEnds reads completely.
	wholeIndexBytes = 64 << 10
	// tailEntries is the number of entries that checkEnds reads at the end of a larger file.
	tailEntries = 16
)

func (s *Segment) checkOffsetOrder() error {
	f := s.files()
	size, err := s.Size()
	if err != nil {
		return err
	}
	n, err := f.offsets.Len()
	if err != nil {
		return err
	}
	if n*index.OffsetEntrySize <= wholeIndexBytes {
		return ignoreOversized(f.offsets.Check(index.CheckOptions{LogSizeBytes: size}))
	}
	return checkTailOrder(n, tailEntries, f.offsets.Name(), f.offsets.Entry, func(a, b index.OffsetEntry) bool {
		return b.Offset > a.Offset && b.Pos > a.Pos && b.Pos < size
	})
}

func (s *Segment) checkTimeOrder() error {
	f := s.files()
	n, err := f.times.Len()
	if err != nil {
		return err
	}
	if n*index.TimeEntrySize <= wholeIndexBytes {
		return ignoreOversized(f.times.Check(index.CheckOptions{}))
	}
	return checkTimeTail(f.times, tailEntries)
}

func checkTimeTail(times *index.TimeIndex, count int) error {
	n, err := times.Len()
	if err != nil {
		return err
	}
	return checkTailOrder(n, count, times.Name(), times.Entry, func(a, b index.TimeEntry) bool {
		return b.Timestamp > a.Timestamp && b.Offset >= a.Offset
	})
}

// checkTailOrder checks that the last count of the n entries of an index increase.
func checkTailOrder[E any](n, count int, name string, entry func(int) (E, error), rises func(a, b E) bool) error {
	first := max(n-count, 0)
	prev, err := entry(first)
	if err != nil {
		return err
	}
	for i := first + 1; i < n; i++ {
		e, err := entry(i)
		if err != nil {
			return err
		}
		if !rises(prev, e) {
			return &index.CorruptError{
				Name: name, Entry: int64(i), Kind: index.NotIncreasing, Reason: fmt.Sprintf("%v after %v", e, prev),
			}
		}
		prev = e
	}
	return nil
}

// ignoreOversized accepts an index that is larger than segment.index.bytes, because that config may have been larger
// when the index was written.
func ignoreOversized(err error) error {
	if corrupt, ok := errors.AsType[*index.CorruptError](err); ok && corrupt.Kind == index.Oversized {
		return nil
	}
	return err
}
