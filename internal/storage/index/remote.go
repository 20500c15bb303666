package index

import "math"

// Remote describes an index in object storage. Such an index is read-only, and opening it reads no entry.
type Remote struct {
	// Prefetch downloads the bytes [from, to) of the file in one request.
	Prefetch func(from, to int64) error

	// The other fields describe the segment. Wrong values cost extra requests but do not affect search results.

	LogBytes int64
	// NextOffset is the offset after the last record in the segment's files, or Unknown.
	NextOffset int64
	// Earliest is a timestamp at or shortly before the first one of the segment, or Unknown. Latest is the largest.
	Earliest, Latest int64
}

// Unknown marks an unknown bound of an index.
const Unknown = math.MinInt64

// remoteCacheBytes is the size of the private cache of a remote index that was given none. A lookup searches the index
// several times, and only the first search should send requests.
const remoteCacheBytes = 64 << 10

// prefetch downloads pages of a remote index. Reading them without it would trigger read-ahead.
func (r *reader) prefetch(pages pageRange) error {
	t := r.t
	if t.o.Remote == nil || pages.len() == 0 {
		return nil
	}
	return t.o.Remote.Prefetch(pages.first*t.pageSize(), min(pages.end*t.pageSize(), r.s.n*t.entrySize))
}

// lastOf returns the last entry of a non-empty index. A remote index reads it on demand.
func (t *table) lastOf(s state) (keys, error) {
	if t.o.Remote == nil {
		return s.last, nil
	}
	return t.at(s, s.n-1)
}
