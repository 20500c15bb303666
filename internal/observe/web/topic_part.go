package web

import (
	"cmp"
	"context"
	"slices"
	"time"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

// topicPart is what one broker contributes to a topic's page. It holds no records and no markup.
type topicPart struct {
	Extent     extent
	Partitions []partitionFacts
	Problems   []string
	Exact      bool // the bars count records
	Bars       []timeline.Bar
	Marks      []segmentMarks // by bar
	Indexes    indexstats.Stats
	IndexCache cacheCounts
	Tiering    tieringPanel
}

// partitionFacts describes a partition that a broker could read.
type partitionFacts struct {
	ID                int32
	Start, End, Bytes int64
	Segments          int
	Last              int64 // the newest timestamp that is not in the future, or unset
	OnlyTidemark      bool
	MetadataOnly      bool `json:",omitempty"` // some remote segments are drawn without their indexes
	// DeletedMax is the record with the largest timestamp, if it is below the log start offset.
	DeletedMax *commitlog.TimestampOffset `json:",omitempty"`
	// Marker is set if a lookup of the selected time returns a transaction marker before much older records.
	Marker *logsearch.MarkerHit `json:",omitempty"`
	// Older is set instead if that lookup returns a record that is followed by some from before the selected time.
	Older *olderRecords `json:",omitempty"`

	Policy                      commitlog.CleanupPolicy
	RetentionMs, RetentionBytes int64
	RetentionNote               string `json:",omitempty"`
	Deletion                    timeline.Deletion

	HasRow         bool          `json:",omitempty"` // its segments are drawn
	Blocks         []block       `json:",omitempty"`
	LargestSegment int64         `json:",omitempty"` // in bytes, among those in Blocks
	Stable         *stableOffset `json:",omitempty"`
	Trace          *lookupTrace  `json:",omitempty"`
}

// transactionsTimeout limits the time spent waiting for coordinators and reading the first records of transactions.
const transactionsTimeout = 5 * time.Second

// describeLoaded fills in the bars and describes the loaded partitions. It draws the segments of those in rows.
func (v *view) describeLoaded(ctx context.Context, rows []int32) (part topicPart, _ error) {
	if v.bars != nil {
		if err := v.fillBars(ctx); err != nil {
			return part, err
		}
		part.Bars, part.Marks = v.bars, v.segmentMarks()
	}
	part.Extent, part.Exact, part.Problems = v.extent, v.exact, atMost(v.problems, maxRows)
	part.Indexes, part.IndexCache, part.Tiering = v.measureIndexes(), v.indexCacheCounts(), v.describeTiers()
	if !v.inReport() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, transactionsTimeout)
		defer cancel()
	}
	for _, p := range v.loaded {
		log, cfg := p.timeline, p.timeline.Config()
		facts := partitionFacts{ID: p.ID, Start: log.Start, End: log.End, Bytes: log.Bytes, Segments: len(log.Placed),
			Last: p.last, OnlyTidemark: p.OnlyTidemark, MetadataOnly: v.bars != nil && v.hasMetadataOnly(p),
			Policy: cfg.CleanupPolicy, RetentionMs: cfg.RetentionMs, RetentionBytes: cfg.RetentionBytes,
			RetentionNote: p.RetentionNote, Deletion: log.NextDeletion(cfg, p.HighWatermark, v.now.UnixMilli()),
			HasRow: v.bars != nil && slices.Contains(rows, p.ID), Stable: v.stableOffset(ctx, p)}
		if deleted, ok := log.DeletedMaxTimestamp(); ok {
			facts.DeletedMax = &deleted
		}
		if v.at != unset && !v.inReport() {
			facts.Marker, facts.Older = v.checkLookup(ctx, p)
		}
		if facts.HasRow {
			facts.Blocks, facts.LargestSegment = v.blocks(p, maxBlocks/len(rows))
		}
		part.Partitions = append(part.Partitions, facts)
	}
	if v.at != unset && len(v.loaded) > 0 {
		i := v.tracedPartition(part.Partitions)
		part.Partitions[i].Trace = v.lookupTrace(ctx, v.loaded[i])
	}
	return part, nil
}

// combine replaces the view's figures with the sum of parts, which have different partitions and the view's bars.
func (v *view) combine(parts []topicPart) {
	bars := emptyBars(v.bars)
	v.extent, v.problems, v.indexes = emptyExtent, nil, indexstats.Stats{Cached: -1}
	v.bars, v.markTexts = bars, make([]segmentMarks, len(bars))
	for _, part := range parts {
		v.extent = v.plus(part.Extent)
		v.exact = v.exact && part.Exact
		v.shown = append(v.shown, part.Partitions...)
		v.problems = append(v.problems, part.Problems...)
		v.indexes.Add(part.Indexes)
		v.indexCache.add(part.IndexCache)
		v.tiering.add(part.Tiering)
		for i, b := range atMost(part.Bars, len(bars)) {
			bars[i].Add(b)
		}
		for i, m := range atMost(part.Marks, len(bars)) {
			v.markTexts[i] = segmentMarks{cmp.Or(v.markTexts[i].Future, m.Future), cmp.Or(v.markTexts[i].Backwards, m.Backwards)}
		}
	}
	slices.SortFunc(v.shown, by(func(p partitionFacts) int32 { return p.ID }))
	if len(v.shown) == 0 {
		v.bars = nil
	}
}

// emptyBars returns bars with the same edges and no counts.
func emptyBars(bars []timeline.Bar) (empty []timeline.Bar) {
	for _, b := range bars {
		empty = append(empty, timeline.Bar{From: b.From, To: b.To})
	}
	return empty
}
