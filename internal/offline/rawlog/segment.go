package rawlog

import (
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// Segment is the .log file of a segment.
type Segment struct {
	Name        string
	Base, Limit int64 // Limit is the base offset of the next segment, or batchlog.NoLimit
	Size        int64 // the number of bytes to read
}

// wholeFile is the Size of a segment that a [Cursor] measures when it opens the file.
const wholeFile = -1

// Segments returns the segments of the listed directory, for a [Cursor].
func (l *Listing) Segments(dir string) []Segment {
	segments, limit := make([]Segment, len(l.Logs)), int64(batchlog.NoLimit)
	for i, base := range slices.Backward(l.Logs) {
		segments[i] = Segment{filepath.Join(dir, layout.FileName(base, layout.Log)), base, limit, wholeFile}
		limit = base
	}
	return segments
}

// SegmentFor returns the index of the first segment that can hold an offset or a later one.
func SegmentFor(segments []Segment, offset int64) int {
	return sort.Search(len(segments), func(i int) bool { return segments[i].Limit > offset })
}

func (s Segment) path(suffix string) string { return strings.TrimSuffix(s.Name, layout.Log) + suffix }

// searchIndex returns the entries of the offset index before and at the point where reached becomes true. An entry is
// zero if it does not exist or cannot be read.
func (s Segment) searchIndex(fsys vfs.FS, reached func(index.OffsetEntry) bool) (before, at index.OffsetEntry) {
	size, err := FileSize(fsys, s.path(layout.OffsetIndex))
	if err != nil {
		return before, at
	}
	file, err := fsys.Open(s.path(layout.OffsetIndex))
	if err != nil {
		return before, at
	}
	defer file.Close()
	sort.Search(int(DataEnd(file, size)/index.OffsetEntrySize), func(i int) bool {
		var b [index.OffsetEntrySize]byte
		n, _ := file.ReadAt(b[:], int64(i)*index.OffsetEntrySize)
		switch e := offsetEntry(b[:], s.Base); {
		case n < len(b) || e.Pos <= 0: // a running broker's index ends in zeros
		case reached(e):
			at = e
		default:
			before = e
			return false
		}
		return true
	})
	return before, at
}
