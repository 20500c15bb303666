package index

import (
	"errors"
	"fmt"
)

// ErrFull means that an index has no room for another entry, so the segment must roll.
var ErrFull = errors.New("index is full")

// CorruptKind classifies the fault of an index file.
type CorruptKind int

// The faults of an index file. A missing file is reported as fs.ErrNotExist instead.
const (
	Torn          CorruptKind = iota + 1 // size is not a multiple of the entry size
	Oversized                            // larger than an index may be
	ZeroFilled                           // preallocated entries that a crash left unwritten
	NotIncreasing                        // an entry is out of order
	OutOfRange                           // an entry lies outside its segment
	BadVersion                           // an entry has an unsupported version
	Changed                              // a page differs from what this process wrote or read before
)

// String returns a short name for logs and metrics.
func (k CorruptKind) String() string {
	switch k {
	case Torn:
		return "torn"
	case Oversized:
		return "oversized"
	case ZeroFilled:
		return "zero-filled"
	case NotIncreasing:
		return "not-increasing"
	case OutOfRange:
		return "out-of-range"
	case BadVersion:
		return "bad-version"
	case Changed:
		return "changed"
	}
	return fmt.Sprintf("CorruptKind(%d)", int(k))
}

// CorruptError reports a fault in an index file. No record is lost, because the index can be rebuilt.
type CorruptError struct {
	Name   string // path
	Entry  int64  // number of the first bad entry; -1 if the size of the file is wrong
	Kind   CorruptKind
	Reason string
}

func (e *CorruptError) Error() string {
	if e.Entry < 0 {
		return fmt.Sprintf("index %s is corrupt: %s", e.Name, e.Reason)
	}
	return fmt.Sprintf("index %s is corrupt: entry %d: %s", e.Name, e.Entry, e.Reason)
}

// OrderError reports an append that would break the order of an index.
type OrderError struct {
	Name      string // path
	What      string // "offset" or "timestamp"
	Got, Last int64
}

func (e *OrderError) Error() string {
	return fmt.Sprintf("append to index %s: %s %d does not follow %d", e.Name, e.What, e.Got, e.Last)
}

// RangeError reports an offset or position that does not fit in the int32 of an entry.
type RangeError struct {
	Name       string // path
	What       string // "offset" or "position"
	Got        int64
	BaseOffset int64
}

func (e *RangeError) Error() string {
	return fmt.Sprintf("append to index %s: %s %d is out of range for base offset %d", e.Name, e.What, e.Got, e.BaseOffset)
}
