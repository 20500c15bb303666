package timeline

import (
	"context"
	"path/filepath"
	"slices"
	"unsafe"
	"weak"

	"tidemark/internal/base/locks"
	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
)

// Log is a snapshot of a log with the time range of each segment.
type Log struct {
	*commitlog.Reader
	Placed     []Segment // oldest first; shared with the other users of the Cache
	Start, End int64     // offsets
	Bytes      int64
	// RemoteSegments counts the segments without a local copy, which come first. Bytes includes RemoteBytes.
	RemoteSegments int
	RemoteBytes    int64
	// RemoteErr says why the remote part is unknown. The Log then begins at the first local segment.
	RemoteErr error

	cached indexstats.KindResidency // of a sample of the indexes

}

// Segment is a segment with its time range.
type Segment struct {
	commitlog.SegmentOutline
	OffsetEntries, TimeEntries int
	// From and To are the first and the largest timestamp that the indexes show. If they show none, both are the
	// modification time of the log.
	From, To     int64
	MaxTimestamp int64 // like To, but always includes transaction markers, as lookups and retention do
	floor        int64 // earliest time at which a record of this segment is counted
	ceiling      int64 // To, or the next segment's From if that segment has GoesBack set
	timeGap      int64 // size in bytes of a long range without a time index entry, or 0
	NoTimestamps bool  // the indexes show no timestamp
	NoIndex      bool  // an index file is missing
	GoesBack     bool  // its time range starts before that of the previous segment ends

	downloaded *memoryIndexes // nil unless the segment is remote and its indexes were read
	data       *memoryIndexes // nil unless markers are newer than the data; see markers.go
}

// skewMs is how far timestamps may be out of order because of normal producer clock skew and buffering.
const skewMs = 5000

// Extent returns From and To. Timestamps in the future are replaced by bounds from the adjacent segments.
func (s *Segment) Extent(nowMs int64) (from, to int64) {
	if !human.InFuture(s.To, nowMs) {
		return s.From, s.To
	}
	if from = s.From; human.InFuture(from, nowMs) {
		from = s.floor
	}
	return from, max(from, s.ceiling)
}

// Cache keeps the time ranges and index sizes of local segments between calls of Open. Its zero value is empty, and
// safe for concurrent use.
type Cache struct {
	mu    locks.Mutex
	logs  map[weak.Pointer[commitlog.Reader]][]Segment
	bytes int
}

const maxCachedBytes = 16 << 20

func cachedBytes(segments []Segment) (n int) {
	for i := range segments {
		if d := segments[i].data; d != nil {
			n += cap(d.offsets) + cap(d.times)
		}
	}
	return n + len(segments)*int(unsafe.Sizeof(Segment{}))
}

func (c *Cache) get(r *commitlog.Reader) []Segment {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.logs[weak.Make(r)]
}

// put replaces the cached segments of a log. If the cache exceeds its size, all other logs are dropped.
func (c *Cache) put(r *commitlog.Reader, segments []Segment) {
	if slices.ContainsFunc(segments, isRemote) { // copy, because LoadRemoteIndexes modifies the segments
		segments = slices.DeleteFunc(slices.Clone(segments), isRemote)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	key := weak.Make(r)
	if c.bytes += cachedBytes(segments) - cachedBytes(c.logs[key]); c.logs == nil || c.bytes > maxCachedBytes {
		c.logs, c.bytes = map[weak.Pointer[commitlog.Reader]][]Segment{}, cachedBytes(segments)
	}
	c.logs[key] = segments
}

func isRemote(s Segment) bool { return s.Remote }

// Open determines the time range of each segment. It reads a few entries of the indexes of each local segment that is
// new or has changed. If ctx ends, the next call continues the work.
func (c *Cache) Open(ctx context.Context, r *commitlog.Reader) (*Log, error) {
	return c.OpenTiers(ctx, r, r.TieredLog(ctx))
}

// OpenTiers is like Open, but reads remote segments through tiers, whose own context governs the Log's later requests
// to object storage.
func (c *Cache) OpenTiers(ctx context.Context, r *commitlog.Reader, tiers commitlog.TieredLog) (*Log, error) {
	l := new(Log)
	if l.Reader, l.RemoteErr = tiers.Reader(); l.RemoteErr != nil {
		l.Reader = r
	}
	outline, err := l.Outline()
	if err != nil {
		return nil, err
	}
	l.Placed, l.End = make([]Segment, len(outline)), outline[len(outline)-1].NextOffset
	l.Start = min(max(l.StartOffset(), outline[0].BaseOffset), l.End)
	l.cached = l.indexResidency(outline) // first, because reading the indexes changes it
	cached, x := c.get(r), new(indexes)
	for i, o := range outline {
		l.Bytes += o.SizeBytes
		if o.Remote {
			l.Placed[i].SegmentOutline = o
			l.RemoteSegments++
			l.RemoteBytes += o.SizeBytes
			continue
		}
		for len(cached) > 0 && cached[0].BaseOffset < o.BaseOffset {
			cached = cached[1:]
		}
		if len(cached) > 0 && cached[0].SegmentOutline == o && !cached[0].NoIndex {
			l.Placed[i] = cached[0]
			continue
		}
		if err := ctx.Err(); err != nil {
			c.put(r, append(l.Placed[:i], cached...))
			return nil, err
		}
		l.Placed[i].SegmentOutline = o
		if err := l.readEnds(x, &l.Placed[i]); err != nil {
			return nil, err
		}
	}
	l.estimateRemoteTimes()
	l.chain()
	c.put(r, l.Placed)
	return l, nil
}

func (l *Log) path(base int64, suffix string) string {
	return filepath.Join(l.Dir(), layout.FileName(base, suffix))
}

// readEnds sets a segment's entry counts and time range from the first and last entries of its indexes. It ignores
// entries for records that were appended after the snapshot.
func (l *Log) readEnds(x *indexes, s *Segment) error {
	if s.SizeBytes == 0 {
		return nil
	}
	x.open(l, s)
	s.NoIndex = x.offsets.file == nil || x.times.file == nil
	s.OffsetEntries = x.offsets.count(func(i int) bool { return x.offsetEntry(i).Offset >= s.NextOffset })
	s.TimeEntries = x.times.count(func(i int) bool { return x.timeEntry(i).Offset >= s.NextOffset })
	s.From, s.To = ClampTimestamp(s.Largest), ClampTimestamp(s.Largest)
	if s.TimeEntries > 0 {
		s.To = max(s.To, x.timeEntry(s.TimeEntries-1).Timestamp)
		s.From = min(s.To, x.timeEntry(0).Timestamp)
	}
	s.timeGap = x.timeGap()
	if s.NoTimestamps = s.TimeEntries == 0 && s.Largest < 0; s.NoTimestamps {
		if info, err := l.FS().Stat(l.path(s.BaseOffset, layout.Log)); err == nil { // retention may have deleted it
			s.To = ClampTimestamp(info.ModTime().UnixMilli())
			s.From = s.To
		}
	}
	s.MaxTimestamp = s.To
	l.loadDataIndexes(s)
	return x.close()
}

// chain sets each segment's floor, ceiling and GoesBack from its neighbors. Records before a segment's first index
// entry are assumed to be no older than the end of the previous segment.
func (l *Log) chain() {
	previous := new(Segment)
	for i := range l.Placed {
		s := &l.Placed[i]
		if s.hasOnlyMarkers() {
			l.placeMarkers(i, previous)
			continue
		}
		s.floor, s.ceiling = min(previous.To, s.From), s.To
		if s.SizeBytes > 0 && !s.NoTimestamps {
			if s.GoesBack = s.From < previous.To-skewMs; s.GoesBack {
				previous.ceiling = s.From
			}
			previous = s
		}
	}
}

// TimeRange returns the first and the last time of a chart of the whole log; to is -1 if the log is empty. It omits
// timestamps in the future, unless there are no others.
func (l *Log) TimeRange(nowMs int64) (from, to int64, err error) {
	from, to = lastMs, -1
	var future *Segment // the last segment that starts in the past and ends in the future
	for i := range l.Placed {
		s := &l.Placed[i]
		if s.SizeBytes == 0 || s.NextOffset <= l.Start || s.hasOnlyMarkers() && s.NextOffset < l.End {
			continue
		}
		if from == lastMs {
			from = l.firstTimestamp(s)
		} else {
			from = min(from, s.From)
		}
		if !human.InFuture(s.To, nowMs) {
			to = max(to, s.To)
		} else if !human.InFuture(s.From, nowMs) {
			future = s
		}
	}
	if future != nil {
		var x indexes
		x.openForChart(l, future)
		last, _ := x.around(x.timesBelow(nowMs + 1))
		to, err = max(to, last.Timestamp, future.From), x.close()
		from = min(from, to)
	}
	if to < 0 && nowMs < lastMs {
		return l.TimeRange(lastMs)
	}
	return from, to, err
}

// Residency estimates the fraction of a segment's log that is in the page cache. It returns -1 if that is unknown.
func (l *Log) Residency(s *Segment) float64 {
	if s.Remote {
		return -1
	}
	return indexstats.SampleResidency(l.FS(), l.path(s.BaseOffset, layout.Log), s.SizeBytes)
}
