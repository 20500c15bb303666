package web

import (
	"cmp"
	"context"
	"slices"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/search/logsearch"
)

// lookupTrace shows the steps of an actual timestamp lookup for the selected time.
type lookupTrace struct {
	InReport          bool `json:"InFile"`
	Partition, Moment string
	Steps             *lookupSteps // nil if the lookup found nothing or failed
	Transaction       *transactionStep
	Marker            *logsearch.MarkerHit `json:",omitempty"`
	Failure           string
}

type lookupSteps struct {
	Segments, TimeIndex, OffsetIndex, Log lookupStep
	BatchesDecoded, BytesScanned          int64
	IndexGap                              bool `json:"Blind"`
	Remote                                bool
	Summary                               *summaryStep // nil if no timestamp summary was used
}

// summaryStep is the search of a segment's timestamp summary, which a lookup uses where the time index has a gap.
type summaryStep struct {
	lookupStep
	IndexGap   bool  `json:"Blind"`
	BuiltFrom  int64 // bytes of log read, if this lookup had to build the summary
	KafkaScans int64 // bytes that Kafka would scan instead, if it may serve the partition
}

func newSummaryStep(trace *commitlog.Trace, onlyTidemark bool) *summaryStep {
	if trace.SummaryBlocks == 0 {
		return nil
	}
	s := &summaryStep{lookupStep: lookupStep{Among: int64(trace.SummaryBlocks)}, IndexGap: trace.IndexGap,
		BuiltFrom: trace.SummarizedBytes}
	s.add(true, itoa(int64(trace.BlocksScanned)), trace.BlockPos)
	if trace.IndexGap && !onlyTidemark {
		s.KafkaScans = max(trace.BlockPos-trace.OffsetEntry.Pos, 0)
	}
	return s
}

// lookupStep holds the entry that a lookup selected, with its neighbors.
type lookupStep struct {
	Entries []entry
	Among   int64 // number of segments, index entries, blocks or batch headers searched
}

type entry struct {
	Key   string
	Value int64
	Taken bool
}

func (s *lookupStep) add(taken bool, key string, value int64) {
	s.Entries = append(s.Entries, entry{key, value, taken})
}

// transactionStep shows whether the transaction index has an aborted transaction that covers the offset found.
type transactionStep struct {
	Aborted                             bool
	ProducerID, FirstOffset, LastOffset int64
}

// tracedPartition returns the index of the first partition that has a record at or after the selected time, or 0.
func (v *view) tracedPartition(all []partitionFacts) int {
	return max(slices.IndexFunc(all, func(p partitionFacts) bool { return p.Last >= v.at }), 0)
}

func (v *view) lookupTrace(ctx context.Context, p *loadedPartition) *lookupTrace {
	result := &lookupTrace{InReport: v.inReport(), Partition: p.name(), Moment: v.format(v.at, toFraction)}
	if err := v.lookUp(ctx, p, result); err != nil {
		result.Failure = err.Error()
	}
	return result
}

// lookUp fills in the steps. On error, the completed steps are still shown.
func (v *view) lookUp(ctx context.Context, p *loadedPartition, result *lookupTrace) (err error) {
	upTo := p.HighWatermark
	if v.inReport() {
		upTo = p.Log.EndOffset()
		if err := logview.LoadMaxTimestampsBefore(p.Log.Listing(), v.at); err != nil {
			return err
		}
	}
	var trace commitlog.Trace
	found, ok, err := p.tiers.OffsetForTime(v.at, upTo, &trace)
	if err != nil || !ok {
		return err
	}
	result.Steps = &lookupSteps{BatchesDecoded: int64(trace.BatchesDecoded), BytesScanned: trace.BytesScanned,
		IndexGap: trace.IndexGap, Remote: trace.Remote, Summary: newSummaryStep(&trace, p.OnlyTidemark)}
	var chosen *timeline.Segment
	result.Steps.Segments, chosen = v.segmentStep(p.timeline.Placed, trace.SegmentBase)
	result.Steps.TimeIndex, result.Steps.OffsetIndex, err = v.indexSteps(p, chosen, &trace)
	result.Steps.Log.Among = int64(trace.BatchesScanned)
	result.Steps.Log.add(true, v.nearTime(found.Timestamp), found.Offset)
	if v.inReport() { // findAborted may load every later segment, and a report must run in little memory
		return err
	}
	result.Marker = newFinder(p.timeline.Reader, v.memory).CheckLookup(ctx, found.Offset, upTo, v.at)
	transaction, readErr := findAborted(p, found.Offset)
	result.Transaction = transaction
	return cmp.Or(err, readErr)
}

func (v *view) segmentStep(all []timeline.Segment, base int64) (out lookupStep, chosen *timeline.Segment) {
	at, _ := slices.BinarySearchFunc(all, base, func(s timeline.Segment, base int64) int {
		return cmp.Compare(s.BaseOffset, base)
	})
	at = min(at, len(all)-1)
	out.Among = int64(len(all))
	for _, s := range all[max(at-1, 0):min(at+2, len(all))] {
		if s.SizeBytes > 0 {
			out.add(s.BaseOffset == base, v.nearTime(s.MaxTimestamp), s.BaseOffset)
		}
	}
	return out, &all[at]
}

// indexSteps returns the entries of both indexes that a lookup has used, with their neighbors. An entry named "start"
// stands for the start of the segment, where a lookup begins if no entry precedes its target.
func (v *view) indexSteps(p *loadedPartition, s *timeline.Segment, trace *commitlog.Trace) (
	byTime, byOffset lookupStep, err error,
) {
	times, offsets, err := p.timeline.Neighbors(s, v.at, trace.OffsetEntry.Offset)
	byTime.Among, byOffset.Among = int64(s.TimeEntries), int64(s.OffsetEntries)
	if trace.TimeEntry.Timestamp < 0 {
		byTime.add(true, "start", s.BaseOffset)
	} else if !slices.Contains(times, trace.TimeEntry) { // the lookup has rebuilt the index
		times = append(times[:0], trace.TimeEntry)
	}
	for _, e := range times {
		byTime.add(e == trace.TimeEntry, v.nearTime(e.Timestamp), e.Offset)
	}
	if trace.OffsetEntry.Pos == 0 {
		byOffset.add(true, "start", 0)
	} else if !slices.Contains(offsets, trace.OffsetEntry) {
		offsets = append(offsets[:0], trace.OffsetEntry)
	}
	for _, e := range offsets {
		byOffset.add(e == trace.OffsetEntry, itoa(e.Offset), e.Pos)
	}
	return byTime, byOffset, err
}

func findAborted(p *loadedPartition, offset int64) (*transactionStep, error) {
	slice, err := p.tiers.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: p.HighWatermark,
		Isolation: commitlog.ReadCommitted})
	if err != nil {
		return nil, err
	}
	defer slice.Release()
	for _, t := range slice.AbortedTxns {
		if t.FirstOffset <= offset && offset <= t.LastOffset {
			return &transactionStep{true, t.ProducerID, t.FirstOffset, t.LastOffset}, nil
		}
	}
	return &transactionStep{}, nil
}

// nearTime formats a timestamp, omitting the date if it is on the same day as the selected time.
func (v *view) nearTime(ms int64) string {
	if day := layoutOf(timeline.Day); v.format(ms, day) != v.format(v.at, day) {
		return v.format(ms, toMilli)
	}
	return v.format(ms, "15:04:05.000")
}
