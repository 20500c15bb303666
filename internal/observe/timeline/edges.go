package timeline

import (
	"sort"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

const (
	// An index resolves a bar if about entriesPerBar of its entries fall into it. With fewer, it cannot distinguish slow
	// traffic from bursts and pauses, and the edges of the bar are read from the log.
	entriesPerBar = 16
	// maxEdgeBytes limits the stored plus the decoded bytes that one [Estimator] reads.
	maxEdgeBytes = 64 << 20
	// An index interval that lasts pauseFactor times as long as an adjacent one is assumed to contain a pause.
	pauseFactor = 4
)

// Estimator holds the options and the read budget that the logs of one chart share. The zero value is ready to use.
type Estimator struct {
	ReadOptions
	spentBytes int64
}

// edgeFinder finds the edges of the bars in one segment, in ascending order. It opens the log file by itself, because a
// read through the log would first verify the whole segment. If the file is corrupt, or has been deleted or replaced,
// the estimate from the indexes remains.
type edgeFinder struct {
	indexes
	*Estimator
	log  *Log
	left int64 // the time at the left edge of the chart

	file       vfs.File // nil until it is needed
	batches    batchlog.Reader
	positioned bool              // batches has a current batch
	rises      []index.TimeEntry // the records that raise the largest timestamp in that batch; empty until decoded
}

func (f *edgeFinder) close() error {
	if f.file != nil {
		_ = f.file.Close() // it was only read
	}
	f.file, f.positioned = nil, false
	return f.indexes.close()
}

// find returns the position of the first record at or after ms, for bars that are step milliseconds long. If the index
// entries are close together compared with a bar, it interpolates between them. Otherwise it reads the log, and
// interpolates only if that is not possible.
func (f *edgeFinder) find(ms, step int64) position {
	i := f.timesBelow(ms)
	p, nextPos := f.bounds(i)
	before, after := f.around(i)
	duration := f.duration(i)
	// The first interval of a log has no start time, so the second one shows whether the index resolves the first bar.
	inFirstBarOfLog := i == 0 && f.floor == 0 && ms == f.left && after.Timestamp < ms+step
	resolved := duration*entriesPerBar <= step ||
		inFirstBarOfLog && f.TimeEntries > 2 && f.duration(1)*entriesPerBar <= step
	if !resolved && !f.Remote {
		if offset, pos, ok := f.read(ms, p.pos.Least); ok && p.offset.Least <= offset && offset <= p.offset.Most {
			return position{exactly(offset), exactly(pos)}
		}
	}
	// Do not interpolate across a pause, which would show traffic in empty bars.
	share := 0.0
	if duration > 0 && (duration <= step || f.isSteady(i)) {
		share = min(float64(ms-before.Timestamp)/float64(duration), 1)
	}
	p.offset.About = p.offset.Least + int64(share*float64(p.offset.Most-p.offset.Least))
	p.pos.About = p.pos.Least + int64(share*float64(nextPos-p.pos.Least))
	return p
}

// duration returns the time between the time index entries i-1 and i.
func (x *indexes) duration(i int) int64 {
	before, after := x.around(i)
	return after.Timestamp - before.Timestamp
}

// isSteady reports whether the interval before time index entry i is not much longer than its neighbors. It ignores
// those at the ends of the segment, which are incomplete.
func (x *indexes) isSteady(i int) (steady bool) {
	for _, neighbor := range []int{i - 1, i + 1} {
		if 0 < neighbor && (neighbor < i || neighbor < x.TimeEntries-1) {
			if x.duration(i) > pauseFactor*x.duration(neighbor) {
				return false
			}
			steady = true
		}
	}
	return steady
}

// read finds the first record at or after ms in the log file, starting at a position.
func (f *edgeFinder) read(ms, from int64) (offset, pos int64, ok bool) {
	reaches := func(h record.Header) bool { return h.MaxTimestamp >= ms && f.usesTimeOf(h) }
	if !f.seek(from, reaches) || len(f.rises) == 0 && !f.decode() {
		return 0, 0, false
	}
	h := f.batches.Header()
	offset, pos = h.LastOffset, f.batches.Pos() // compaction leaves batches without records
	if i := sort.Search(len(f.rises), func(i int) bool { return f.rises[i].Timestamp >= ms }); i < len(f.rises) {
		offset = f.rises[i].Offset
	}
	if f.SpreadBytes {
		pos += bytesBefore(&h, offset)
	}
	return offset, pos, true
}

// seek moves to the first matching batch at or after a position.
func (f *edgeFinder) seek(from int64, matches func(record.Header) bool) bool {
	if f.spentBytes >= maxEdgeBytes {
		return false
	}
	if f.file == nil {
		file, err := f.log.FS().Open(f.log.path(f.BaseOffset, layout.Log))
		if err != nil {
			return false
		}
		f.file = file
	}
	if !f.positioned || from > f.batches.Pos() {
		f.positioned = false
		f.batches.Reset(f.file, from, f.SizeBytes, batchlog.Options{Base: f.BaseOffset, Limit: f.NextOffset})
	}
	for !f.positioned || !matches(f.batches.Header()) {
		f.positioned, f.rises = f.batches.Next(), f.rises[:0]
		if !f.positioned {
			return false
		}
		if f.spentBytes += int64(f.batches.Header().SizeBytes); f.spentBytes >= maxEdgeBytes {
			return false
		}
	}
	return true
}

// decode fills in rises from the current batch.
func (f *edgeFinder) decode() (ok bool) {
	const recordBytes = 16 // charged in addition to the key and the value
	defer func() { f.positioned = ok }()
	defer f.batches.Scanner().Reserve(f.log.BatchMemory())()
	data, err := f.batches.Batch()
	if err != nil {
		return false
	}
	if valid, _ := f.batches.Scanner().ValidCRC(); !valid {
		return false
	}
	options := record.IterOptions{SkipKV: true, Memory: f.Memory, MaxBytes: maxEdgeBytes}
	for r, err := range batchlog.Records(data, options) {
		if err != nil {
			f.spentBytes = maxEdgeBytes // the batch may have expanded to that size
			return false
		}
		f.spentBytes += int64(recordBytes + r.KeySize + r.ValueSize)
		if n := len(f.rises); n == 0 || r.Timestamp > f.rises[n-1].Timestamp {
			f.rises = append(f.rises, index.TimeEntry{Timestamp: r.Timestamp, Offset: r.Offset})
		}
	}
	return true
}

// bytesBefore returns the share of a batch's size that belongs to its offsets below the given one.
func bytesBefore(h *record.Header, offset int64) int64 {
	return int64(h.SizeBytes) * max(offset-h.BaseOffset, 0) / max(h.NextOffset()-h.BaseOffset, 1)
}

// firstTimestamp returns the time at which the first segment that has records begins. Its first time index entry is too
// late, which matters in a short log, or too early if the log start offset is inside the segment.
func (l *Log) firstTimestamp(s *Segment) int64 {
	const manyEntries = 4096
	entries := 0
	for i := range l.Placed {
		entries += l.Placed[i].TimeEntries
	}
	if entries >= manyEntries && s.BaseOffset >= l.Start && s.data == nil {
		return s.From
	}
	return l.readFirstTimestamp(s)
}

// SegmentStart returns the time of the first record of a segment, for a chart of the times [left, right). It reads the
// log only if the time index could misplace the segment visibly. For a remote segment, the result is an estimate.
func (l *Log) SegmentStart(s *Segment, nowMs, left, right int64) int64 {
	const pixels = 1000
	from, _ := s.Extent(nowMs)
	uncertainMs := from - max(s.floor, left)
	if s.floor == 0 && s.TimeEntries > 1 { // no earlier segment limits it, so judge by the average interval of the index
		uncertainMs = min(uncertainMs, pauseFactor*(s.To-s.From)/int64(s.TimeEntries-1))
	}
	preciseEnough := uncertainMs <= (right-left)/pixels && s.BaseOffset >= l.Start
	if from != s.From || s.floor >= right || preciseEnough {
		return from
	}
	return l.readFirstTimestamp(s)
}

// readFirstTimestamp returns the time of a segment's first remaining batch, or s.From if it cannot be read. It reads
// the batch header, because the time index begins only with a later batch.
func (l *Log) readFirstTimestamp(s *Segment) int64 {
	if s.Remote || s.NoTimestamps {
		return s.From
	}
	trimmed := s.BaseOffset < l.Start
	f, pos := edgeFinder{indexes: indexes{Segment: s}, Estimator: new(Estimator), log: l}, int64(0)
	defer func() { _ = f.close() }()
	if trimmed {
		f.open(l, s)
		if n := f.offsetsBelow(l.Start); n > 0 {
			pos = f.offsetEntry(n - 1).Pos
		}
	}
	isFirst := func(h record.Header) bool { return h.LastOffset >= l.Start && h.MaxTimestamp >= 0 && s.usesTimeOf(h) }
	if !f.seek(pos, isFirst) {
		return s.From
	}
	h := f.batches.Header()
	first := h.BaseTimestamp
	if first <= 0 || h.HasDeleteHorizon() || h.TimestampType() == record.LogAppendTime {
		first = h.MaxTimestamp
	}
	if trimmed {
		return min(first, s.To)
	}
	return min(first, s.From)
}
