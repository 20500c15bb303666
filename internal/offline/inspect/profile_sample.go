package inspect

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// SegmentSample describes the batches at the start of a segment, or all of them.
type SegmentSample struct {
	BaseOffset   int64
	Bytes        int64
	FirstMs      int64 // the largest timestamp of the first batch
	TypicalBatch int64 // see indexstats.BatchSizes
	// IndexInterval is a lower bound of the index.interval.bytes with which the segment was indexed.
	IndexInterval int64
	UntimedBytes  int64 // total size of the batches without a timestamp
	// Late is the largest run of late batches after a live batch. BehindDeleted is the largest one after a batch below the
	// log start offset.
	Late, BehindDeleted indexstats.LateRun
	// BehindMarkers covers all batches that are much older than the transaction marker before them.
	BehindMarkers indexstats.LateRun `json:",omitzero"`
	// UnsummarizedBytes is the size of the whole segment if it has no timestamp summary.
	UnsummarizedBytes int64

	segmentBytes int64
}

// sample reads segments, newest first, until it has read SampleBytes. It verifies the checksums.
func (p *profiler) sample() error {
	const openCost = 4 << 10 // bounds the number of tiny segments
	left := p.o.SampleBytes
	for _, s := range slices.Backward(p.Segments) {
		if left <= 0 || s.NextOffset <= p.Start {
			break
		}
		sampled, err := p.sampleSegment(s, left)
		if rawlog.IgnoreAbsent(err) != nil {
			return err
		}
		if sampled.Bytes > 0 {
			p.Samples = append(p.Samples, sampled)
		}
		left -= max(sampled.Bytes, openCost)
	}
	return nil
}

// findUnsummarized finds the sampled segments without a timestamp summary. It must run after the profile's own lookups,
// which may make a running broker build summaries.
func (p *profiler) findUnsummarized() error {
	for i := range p.Samples {
		s := &p.Samples[i]
		if _, err := p.fs.Stat(filepath.Join(p.t.Dir, layout.SummaryName(s.BaseOffset))); errors.Is(err, fs.ErrNotExist) {
			s.UnsummarizedBytes = s.segmentBytes
		}
	}
	return nil
}

func (p *profiler) sampleSegment(s commitlog.SegmentInfo, budget int64) (SegmentSample, error) {
	replaced := func() bool { // compaction or truncation may have changed the file
		size, err := rawlog.FileSize(p.fs, p.path(s.BaseOffset, layout.Log))
		return err == nil && (size < s.SizeBytes || !s.Active && size != s.SizeBytes)
	}
	w := sampleWalk{SegmentSample: SegmentSample{BaseOffset: s.BaseOffset, segmentBytes: s.SizeBytes},
		firstEntry: p.firstIndexed(s), start: p.Start}
	c := p.cursor(s, func(corruption rawlog.Corruption) error {
		if corruption.From < s.NextOffset && !replaced() {
			p.noteCorruption(corruption.From)
		}
		return nil
	})
	defer c.Close()
	for c.End() < budget && c.Next() {
		w.add(c)
	}
	if replaced() {
		return SegmentSample{}, nil
	}
	return w.SegmentSample, c.Err()
}

// firstIndexed returns the position in the first entry of the offset index. It returns 0 if the index cannot be opened,
// and math.MaxInt64 if it is empty.
func (p *profiler) firstIndexed(s commitlog.SegmentInfo) int64 {
	if s.Active && p.o.InUse { // the index file may lag behind the log
		return int64(p.o.Config.IndexIntervalBytes) + 1
	}
	f, err := p.fs.Open(p.path(s.BaseOffset, layout.OffsetIndex))
	if err != nil {
		return 0
	}
	defer f.Close()
	var entry [index.OffsetEntrySize]byte
	if rawlog.DataEnd(f, math.MaxInt64) == 0 {
		return math.MaxInt64
	}
	if n, _ := f.ReadAt(entry[:], 0); n < len(entry) || entry == [len(entry)]byte{} {
		return math.MaxInt64
	}
	return int64(binary.BigEndian.Uint32(entry[4:]))
}

// sampleWalk builds a SegmentSample from the batch headers of one segment.
type sampleWalk struct {
	SegmentSample
	firstEntry int64 // see profiler.firstIndexed
	start      int64 // log start offset
	sizes      indexstats.BatchSizes

	live, deleted indexstats.Disorder
	marker        record.Header // the last one
}

// newestOffset returns the offset of the record that has the largest timestamp in the cursor's batch. If the records
// cannot be read, it returns the last offset.
func newestOffset(c *rawlog.Cursor) int64 {
	h := c.Header()
	offset := h.LastOffset
	if h.Count > 1 {
		_ = c.EachRecord(record.IterOptions{SkipKV: true}, func(r *record.Record) {
			if r.Timestamp == h.MaxTimestamp {
				offset = r.Offset
			}
		})
	}
	return offset
}

// producerAt names the producer of the record at an offset, or returns "" if its batch cannot be read.
func (p *profiler) producerAt(offset int64) string {
	i := slices.IndexFunc(p.Segments, func(s commitlog.SegmentInfo) bool { return offset < s.NextOffset })
	if i < 0 {
		return ""
	}
	s := p.Segments[i]
	segment := rawlog.Segment{Name: p.path(s.BaseOffset, layout.Log), Base: s.BaseOffset, Limit: s.NextOffset,
		Size: s.SizeBytes}
	c := rawlog.NewCursor(p.fs, []rawlog.Segment{segment}, rawlog.Options{From: offset, LowMemory: true})
	defer c.Close()
	if !c.Next() || c.Header().BaseOffset > offset {
		return ""
	}
	return indexstats.ProducerOf(c.Header())
}

func (w *sampleWalk) add(c *rawlog.Cursor) {
	h, pos := c.Header(), c.Pos()
	size := int64(h.SizeBytes)
	if w.Bytes == 0 {
		w.FirstMs = h.MaxTimestamp
	}
	w.sizes.Add(h)
	w.Bytes += size
	w.TypicalBatch = w.sizes.Typical()
	if pos < w.firstEntry {
		w.IndexInterval = pos
	}
	switch {
	case h.IsControl():
		if h.LastOffset >= w.start && h.Count > 0 {
			w.marker = h
		}
	case h.MaxTimestamp < 0:
		w.UntimedBytes += size
	case h.LastOffset < w.start:
		w.deleted.Raise(h, func() int64 { return h.LastOffset })
	default:
		w.deleted.Follow(h)
		w.live.Follow(h)
		w.live.Raise(h, func() int64 { return newestOffset(c) })
		w.BehindDeleted, w.Late = w.deleted.Largest, w.live.Largest
		w.followMarker(h)
	}
}

func (w *sampleWalk) followMarker(h record.Header) {
	run, by := &w.BehindMarkers, w.marker.MaxTimestamp-h.MaxTimestamp
	if by < logsearch.MinMarkerLagMs || h.Count == 0 {
		return
	}
	if run.Bytes == 0 {
		run.After = w.marker.LastOffset
	}
	run.Bytes += int64(h.SizeBytes)
	run.ByMs = max(run.ByMs, by)
}
