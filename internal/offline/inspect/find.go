package inspect

import (
	"context"
	"errors"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Query describes a lookup for [Find]. Exactly one of the first four fields is set.
type Query struct {
	Time   *int64 `json:"time,omitempty"`   // the first record at or after that time (ms)
	Offset *int64 `json:"offset,omitempty"` // the record at that offset, or the next one
	Max    bool   `json:"max,omitempty"`    // the first record with the largest timestamp
	Edge   string `json:"edge,omitempty"`   // Earliest or Latest
	// Nearest asks for the smallest timestamp at or after Time, instead of the lowest offset. That needs a scan.
	Nearest bool `json:"nearest,omitempty"`
}

// The values of Query.Edge: the first and the last record of a log.
const (
	Earliest = "earliest"
	Latest   = "latest"
)

// FindResult is the result of a lookup in one partition, in the form of the JSON output.
type FindResult struct {
	Type       string       `json:"type"` // "found" or "none"
	Topic      string       `json:"topic"`
	Partition  int32        `json:"partition"`
	Dir        string       `json:"dir"`
	Query      Query        `json:"query"`
	Record     *Record      `json:"record,omitempty"`
	Start      int64        `json:"startOffset"` // log start offset
	End        int64        `json:"endOffset"`
	Corruption string       `json:"damage,omitempty"` // why the record cannot be read
	Explain    *Explanation `json:"explain,omitempty"`
	// Deleted is set if the record with the largest timestamp is below the log start offset, and the query either asks for
	// it or finds nothing for its time. Record is never a deleted record.
	Deleted *TimeEntry `json:"deleted,omitempty"`
	// Marker is set if Record is a transaction marker that is followed by much older records.
	Marker *logsearch.MarkerHit `json:"marker,omitempty"`
	// Largest is the log's largest timestamp if a timestamp lookup finds nothing, and otherwise -1.
	Largest int64 `json:"-"`
}

// Explanation is the trace of a lookup in the form of the JSON output, together with the list of segments.
type Explanation struct {
	Segments           []ConsideredSegment `json:"segments"`
	SegmentsConsidered int                 `json:"segmentsConsidered"` // largest timestamps compared
	SegmentBase        int64               `json:"segmentBase"`        // last segment searched, or -1
	TimeEntry          *TimeEntry          `json:"timeIndexEntry,omitempty"`
	OffsetEntry        OffsetEntry         `json:"offsetIndexEntry"`
	BatchesScanned     int                 `json:"batchesScanned"` // headers read
	BatchesDecoded     int                 `json:"batchesDecoded"`
	BytesScanned       int64               `json:"bytesScanned"`
	// Blind is true if the lookup hit a gap in the time index. If Summary is nil, it continued with a scan.
	Blind   bool           `json:"blind"`
	Summary *SummarySearch `json:"summary,omitempty"`
	// Store is nil for a log without remote segments. The caller of [Find] counts the requests.
	Store *StoreCost `json:"store,omitempty"`
}

// StoreCost counts a lookup's requests to remote storage. The requests that listed the segments are counted separately.
type StoreCost struct {
	Requests        int64 `json:"requests"`
	Bytes           int64 `json:"bytes"`
	ListingRequests int64 `json:"listingRequests"`
	ListingBytes    int64 `json:"listingBytes"`
}

// SummarySearch describes the search in a segment's timestamp summary, which runs when the time index has a gap.
type SummarySearch struct {
	Blocks        int   `json:"blocks"`
	BlocksScanned int   `json:"blocksScanned"`
	BlockPos      int64 `json:"blockPosition"` // position of the last block scanned
}

// TimeEntry is an entry of a time index. In a trace, Timestamp is -1 if the time is before the first entry.
type TimeEntry struct {
	Timestamp int64 `json:"timestamp"`
	Offset    int64 `json:"offset"`
}

// OffsetEntry is an entry of an offset index.
type OffsetEntry struct {
	Offset int64 `json:"offset"`
	Pos    int64 `json:"position"`
}

// ConsideredSegment is one segment as the lookup saw it.
type ConsideredSegment struct {
	BaseOffset       int64 `json:"baseOffset"`
	NextOffset       int64 `json:"nextOffset"`
	SizeBytes        int64 `json:"sizeBytes"`
	LargestTimestamp int64 `json:"largestTimestamp"`
	Searched         bool  `json:"searched"`
	Remote           bool  `json:"remote,omitempty"`
}

// Find looks up a record in one partition as a broker would. It skips corruption and returns only I/O errors.
//
// Only q.Nearest needs a scan after the index lookup.
func Find(fsys vfs.FS, t target.Target, cfg commitlog.Config, q Query, explain bool) (*FindResult, error) {
	log, err := target.OpenLog(fsys, t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	f := &FindResult{
		Type: "none", Topic: t.Topic, Partition: t.Partition, Dir: t.Dir, Query: q,
		Start: log.StartOffset(), End: log.EndOffset(), Largest: -1,
	}
	switch {
	case q.Offset != nil:
		return f, f.byOffset(log, *q.Offset, explain)
	case q.Edge == Earliest:
		return f, f.byOffset(log, f.Start, explain)
	case q.Edge == Latest:
		return f, f.byOffset(log, max(f.End-1, f.Start), explain)
	}
	err = f.byTime(log, explain)
	if err == nil && q.Nearest && f.Record != nil {
		err = f.keepBest(fsys, t, cfg, CatOptions{Range: Range{FromTime: q.Time}}, f.isNearer)
	}
	if err == nil && f.needsMarkerCheck() {
		finder := logsearch.LogFinder{Log: log, MaxBytes: logsearch.MaxFinderBytes}
		f.Marker = finder.CheckLookup(context.Background(), f.Record.Offset, f.End, *q.Time)
	}
	return f, err
}

// isNearer reports whether r is a better result for Query.Nearest than the current one. Any record is better than a
// marker.
func (f *FindResult) isNearer(r *Record) bool {
	return r.Timestamp < f.Record.Timestamp || f.Record.Control != ""
}

func (f *FindResult) needsMarkerCheck() bool {
	return f.Query.Time != nil && f.Record != nil && f.Record.Control != ""
}

// keepBest makes each selected record the result if there is none yet, or if it is better.
func (f *FindResult) keepBest(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions,
	better func(*Record) bool) error {
	o.Warn = func(text string) { f.Corruption = text }
	return Cat(fsys, t, cfg, o, func(r Record) error {
		if f.Record == nil || better(&r) {
			f.Type = "found"
			f.Record = &r
		}
		return nil
	})
}

// noteDeleted takes the record with the largest timestamp, and reports whether it was deleted. Kafka returns such a
// record until its whole segment is deleted.
func (f *FindResult) noteDeleted(largest commitlog.TimestampOffset) bool {
	if 0 <= largest.Offset && largest.Offset < f.Start {
		f.Deleted = &TimeEntry{largest.Timestamp, largest.Offset}
		f.Largest = -1
	}
	return f.Deleted != nil
}

func (f *FindResult) byTime(log *commitlog.Reader, explain bool) error {
	var trace commitlog.Trace
	var found commitlog.TimestampOffset
	var ok bool
	var err error
	if f.Query.Max {
		if err = logview.LoadMaxTimestamps(log.Listing()); err == nil {
			found, ok, err = log.MaxTimestamp(log.EndOffset())
		}
	} else if err = logview.LoadMaxTimestampsBefore(log.Listing(), *f.Query.Time); err == nil {
		found, ok, err = log.OffsetForTime(*f.Query.Time, log.EndOffset(), &trace)
	}
	if err != nil {
		return err
	}
	if !ok {
		f.Largest = largestTimestamp(log)
	}
	if !ok || f.Query.Max {
		if deleted, ok := log.DeletedMaxTimestamp(); ok {
			f.noteDeleted(deleted)
		}
	}
	if ok {
		known := Record{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch, ProducerID: -1}
		if err := f.show(log, found.Offset, known); err != nil {
			return err
		}
	}
	if !explain || f.Query.Max {
		return nil
	}
	f.Explain = &Explanation{
		SegmentsConsidered: trace.SegmentsConsidered, SegmentBase: trace.SegmentBase,
		TimeEntry:      &TimeEntry{trace.TimeEntry.Timestamp, trace.TimeEntry.Offset},
		OffsetEntry:    OffsetEntry{trace.OffsetEntry.Offset, trace.OffsetEntry.Pos},
		BatchesScanned: trace.BatchesScanned, BatchesDecoded: trace.BatchesDecoded, BytesScanned: trace.BytesScanned,
		Blind: trace.IndexGap,
	}
	if trace.SummaryBlocks > 0 {
		f.Explain.Summary = &SummarySearch{trace.SummaryBlocks, trace.BlocksScanned, trace.BlockPos}
	}
	return f.listSegments(log)
}

func (f *FindResult) byOffset(log *commitlog.Reader, offset int64, explain bool) error {
	if offset >= f.Start && offset < f.End {
		if err := f.show(log, offset, Record{Offset: -1, Timestamp: -1}); err != nil {
			return err
		}
	}
	if !explain {
		return nil
	}
	trace, ok, err := logview.TraceOffset(log.Listing(), offset)
	if err != nil && !rawlog.IsCorruption(err) {
		return err
	}
	f.Explain = &Explanation{SegmentBase: -1}
	if ok {
		f.Explain = &Explanation{
			SegmentBase: trace.SegmentBase, OffsetEntry: OffsetEntry{trace.OffsetEntry.Offset, trace.OffsetEntry.Pos},
			BatchesScanned: trace.BatchesScanned, BatchesDecoded: 1, BytesScanned: trace.BytesScanned,
		}
	}
	return f.listSegments(log)
}

// show reads the record that was found. If it is unreadable, the known argument is used in its place. Only remote
// storage failures are returned, because they do not mean that the record is corrupt.
func (f *FindResult) show(log *commitlog.Reader, offset int64, known Record) error {
	r, ok, err := recordAt(log, offset)
	var outside *commitlog.OffsetOutOfRangeError
	switch {
	case errors.Is(err, segment.ErrRemoteFailed):
		return err
	case err != nil && !errors.As(err, &outside):
		f.Corruption = err.Error()
		if known.Offset < 0 {
			return nil
		}
		f.Type = "found"
		f.Record = &known
	case ok:
		f.Type = "found"
		f.Record = &r
	case known.Offset >= 0:
		f.Type = "found"
		f.Record = &known
	}
	return nil
}

func (f *FindResult) listSegments(log *commitlog.Reader) error {
	segments, err := log.Segments()
	if err != nil {
		return err
	}
	f.Explain.Segments = make([]ConsideredSegment, 0, len(segments))
	for _, s := range segments {
		if s.LastModified.IsZero() && len(segments) > 1 {
			continue // a log read from a bucket ends with an empty placeholder segment
		}
		f.Explain.Segments = append(f.Explain.Segments, ConsideredSegment{
			BaseOffset: s.BaseOffset, NextOffset: s.NextOffset, SizeBytes: s.SizeBytes,
			LargestTimestamp: s.LargestTimestamp, Searched: s.BaseOffset == f.Explain.SegmentBase, Remote: s.Remote,
		})
	}
	return nil
}
