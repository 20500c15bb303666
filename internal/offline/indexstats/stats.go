package indexstats

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
)

// Stats describes the indexes of one or more logs of a topic. Nodes exchange it as JSON, so its field names must not
// change.
type Stats struct {
	LogBytes, IndexBytes int64
	// ByOffset and ByTime are the bytes of log between two entries of the offset index and the time index. A fetch may
	// have to scan ByOffset, and a timestamp lookup without a timestamp summary ByTime. Both are maximums over all
	// segments, because a mean would hide one bad segment.
	ByOffset, ByTime int64
	WorstByTime      string // name of the segment that determines ByTime

	Cached       float64 // fraction of the index pages in the page cache; -1 if unknown
	SampledBytes int64   // size of the logs that Cached describes

	Missing, NoTimestamps, Future int // numbers of segments; see [Segment]

	// These describe the segments that have indexes.
	Segments, IndexedBytes int64
	Intervals              int64 // number of offset index intervals
	PageBytes              int64 // IndexBytes with each file rounded up to whole pages
	RolledBySize           int64 // segments that reached segment.bytes
	RolledByIndex          int64 // segments that reached segment.index.bytes long before that
	NeededIndexBytes       int64 // a segment.index.bytes with which those would have reached segment.bytes

	Interval int64 // index.interval.bytes
	Configs  Configs
	Batches  *Batches `json:"-"` // nil unless the caller has read the log
}

// Configs holds the other topic configs that advice depends on.
type Configs struct {
	SegmentBytes, SegmentIndexBytes int64
	RecommendedSegmentBytes         int64
	LogAppendTime, RejectsFuture    bool
}

// Batches holds what the indexes alone cannot show: whether large batches or a large interval keep their entries apart.
type Batches struct {
	TypicalBytes int64 // see [BatchSizes]
	// Unindexed is the longest distance from an offset index entry to a later batch without one, in segment UnindexedIn.
	Unindexed, UnindexedIn int64
	// TimeScan is what timestamp lookups commonly scan before their batch without a summary, or 0 if it is unknown.
	TimeScan int64
	Late     LateRun // the largest one
	Future   string  // the first record with a timestamp in the future, if any; see [RecordName]
}

// BatchSizes computes the mean batch size, weighted by bytes. A batch of one record counts as 0, because a lookup has
// nothing to search in it, and batch.size cannot make it smaller.
type BatchSizes struct{ bytes, squares float64 }

// Add counts a batch.
func (b *BatchSizes) Add(h record.Header) {
	size := float64(h.SizeBytes)
	b.bytes += size
	if h.Count != 1 {
		b.squares += size * size
	}
}

// Typical returns the weighted mean.
func (b *BatchSizes) Typical() int64 { return int64(b.squares / max(b.bytes, 1)) }

// Segment is the input of [Stats.AddSegment].
type Segment struct {
	Dir                        string
	BaseOffset, SizeBytes      int64
	OffsetEntries, TimeEntries int64
	TimeGap                    int64 // size of a long range without a time index entry, if one is known
	Active                     bool
	NoIndex                    bool // an index file is missing
	NoTimestamps               bool
	Future                     bool // its largest timestamp is in the future
}

// SegmentsPerRetention is the number of segments that lets retention delete in reasonably small steps.
const SegmentsPerRetention = 7

// New returns the statistics of an empty log.
func New(cfg commitlog.Config) Stats {
	c := Configs{SegmentBytes: int64(cfg.SegmentBytes), SegmentIndexBytes: int64(cfg.SegmentIndexBytes),
		RecommendedSegmentBytes: int64(commitlog.DefaultConfig().SegmentBytes),
		LogAppendTime:           cfg.MessageTimestampType == record.LogAppendTime}
	c.RejectsFuture = c.LogAppendTime || cfg.MessageTimestampAfterMaxMs <= futureMs
	if local := cfg.Local(); local.CleanupPolicy.Delete() && local.RetentionBytes >= 0 {
		c.RecommendedSegmentBytes = min(c.RecommendedSegmentBytes, local.RetentionBytes/SegmentsPerRetention)
	}
	return Stats{Cached: -1, Interval: int64(cfg.IndexIntervalBytes), Configs: c}
}

// AddSegment counts a segment, unless it is empty.
func (st *Stats) AddSegment(s Segment) {
	if s.SizeBytes <= 0 {
		return
	}
	offsets, times := s.OffsetEntries*index.OffsetEntrySize, s.TimeEntries*index.TimeEntrySize
	st.LogBytes += s.SizeBytes
	st.IndexBytes += offsets + times
	switch {
	case s.NoIndex:
		st.Missing++
		return
	case s.NoTimestamps:
		st.NoTimestamps++
	case s.Future:
		st.Future++
	}
	st.Segments++
	st.IndexedBytes += s.SizeBytes
	st.Intervals += s.OffsetEntries + 1
	st.PageBytes += roundUp(offsets, smallestPage) + roundUp(times, smallestPage)
	byOffset := s.SizeBytes / (s.OffsetEntries + 1)
	st.ByOffset = max(st.ByOffset, byOffset)
	if byTime := max(s.SizeBytes/max(s.TimeEntries, 1), byOffset, s.TimeGap); byTime > st.ByTime {
		st.ByTime, st.WorstByTime = byTime, fmt.Sprintf("segment %d of %s", s.BaseOffset, filepath.Base(s.Dir))
	}
	if !s.Active {
		st.addRoll(s, byOffset)
	}
}

// addRoll counts an inactive segment as rolled by its index or by its size, according to the current limits. It does
// not matter which limit really rolled it, because advice must end when the config has been changed.
func (st *Stats) addRoll(s Segment, byOffset int64) {
	c, spacing := st.Configs, max(byOffset, st.Interval, 1)
	full := s.OffsetEntries >= c.SegmentIndexBytes/index.OffsetEntrySize ||
		s.TimeEntries >= c.SegmentIndexBytes/index.TimeEntrySize-1 // the last entry is reserved for the roll
	switch {
	case full && c.SegmentIndexBytes/index.OffsetEntrySize*spacing < c.SegmentBytes && s.SizeBytes < c.SegmentBytes:
		st.RolledByIndex++
		st.NeededIndexBytes = max(st.NeededIndexBytes, indexLimitFor(c.SegmentBytes, spacing))
	case s.SizeBytes+max(byOffset, c.SegmentBytes/10) > c.SegmentBytes:
		st.RolledBySize++
	}
}

// indexLimitFor returns a segment.index.bytes that suffices for a segment with an entry every spacing bytes.
func indexLimitFor(segmentBytes, spacing int64) int64 {
	needed := (segmentBytes/spacing + 2) * index.TimeEntrySize
	return min(roundUp(needed, int64(commitlog.DefaultConfig().SegmentIndexBytes)), math.MaxInt32)
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// SetResidency records how much of the indexes is cached. Call it after the last AddSegment.
func (st *Stats) SetResidency(indexes KindResidency) {
	if indexes.Pages > 0 {
		st.Cached = indexes.Percent() / 100
		st.SampledBytes = st.LogBytes
	}
}

// Add adds the statistics of other logs of the same topic.
func (st *Stats) Add(o Stats) {
	if o.ByTime > st.ByTime {
		st.ByTime = o.ByTime
		st.WorstByTime = o.WorstByTime
	}
	st.Configs = cmp.Or(st.Configs, o.Configs)
	if o.RolledByIndex > st.RolledByIndex { // brokers' defaults may differ
		st.Configs = o.Configs
	}
	st.ByOffset = max(st.ByOffset, o.ByOffset)
	st.Interval = max(st.Interval, o.Interval)
	st.LogBytes += o.LogBytes
	st.IndexBytes += o.IndexBytes
	st.IndexedBytes += o.IndexedBytes
	st.Intervals += o.Intervals
	st.Segments += o.Segments
	st.PageBytes += o.PageBytes
	st.RolledBySize += o.RolledBySize
	st.RolledByIndex += o.RolledByIndex
	st.NeededIndexBytes = max(st.NeededIndexBytes, o.NeededIndexBytes)
	st.NoTimestamps += o.NoTimestamps
	st.Missing += o.Missing
	st.Future += o.Future
	if o.Cached >= 0 && o.SampledBytes > 0 {
		cached := st.Cached*float64(st.SampledBytes) + o.Cached*float64(o.SampledBytes)
		st.SampledBytes += o.SampledBytes
		st.Cached = cached / float64(st.SampledBytes)
	}
}
