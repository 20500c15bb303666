package indexstats

import (
	"cmp"
	"fmt"
	"math"

	"tidemark/internal/human"
	"tidemark/internal/storage/index"
)

// Advice describes a problem of the indexes and its fix, in complete sentences.
type Advice struct {
	Cause   string `json:"cause"`
	Problem string `json:"problem"`
	Fix     string `json:"fix"`
	// Configs holds the topic configs that Fix recommends, if any, in the form of kafka-configs --add-config.
	Configs string `json:"configs,omitempty"`
	// Minor is set if the effect is small, or the situation is common and often intended.
	Minor bool `json:"minor,omitempty"`
}

// The values of [Advice.Cause], which are also causes of "tidemark why".
const (
	MissingIndex = "missing-index"
	NoTimestamps = "no-timestamps"
	FutureRecord = "future-record"
	OutOfOrder   = "timestamps-out-of-order"
	SparseIndex  = "wide-index-interval"
	HugeBatches  = "huge-batches"
	DenseIndex   = "dense-index"
	FullIndex    = "full-index"
	ColdCache    = "cold-cache"
)

// LongScan is the length in bytes from which a scan is worth reporting: 32 default index intervals.
const LongScan = 128 << 10

// LongTimeGap is the same for a single range without a time index entry. A fast producer writes megabytes within one
// millisecond.
const LongTimeGap = 8 << 20

const (
	commonBatch     = 1<<20 + 12 // several clients fill batches up to this default limit
	goodBatch       = 64 << 10
	largeIndexes    = 1 << 20 // smaller indexes load quickly
	defaultInterval = 4096
	widestInterval  = 16 << 10 // a longer scan would take more than one read
	minSegmentBytes = 1 << 20  // a lower limit comes from internal.segment.bytes, which overrides segment.bytes
	smallestPage    = 4096
	leastSaving     = 32 << 10
	residencyGoal   = 0.9
	futureMs        = 3_600_000
)

func size(bytes int64) string { return human.FormatBytes(bytes) }

// Advice says what to change in the topic or partition with the given name. It is empty if lookups are fine. If Kafka
// may serve the logs, it also covers the scans that Tidemark avoids with timestamp summaries.
func (st Stats) Advice(name string, onlyTidemark bool) (all []Advice) {
	a := advisor{st, name, onlyTidemark}
	for _, advice := range []*Advice{
		a.missingIndex(), a.timestamps(), a.sparseIndex(), a.hugeBatches(), a.denseIndex(), a.fullIndex(), a.coldCache(),
	} {
		if advice != nil {
			all = append(all, *advice)
		}
	}
	return all
}

// advisor has one method for each rule, which returns nil if the rule does not apply.
type advisor struct {
	Stats
	name         string
	onlyTidemark bool
}

func problem(cause, format string, args ...any) *Advice {
	return &Advice{Cause: cause, Problem: fmt.Sprintf(format, args...)}
}

func (a *Advice) fix(format string, args ...any) *Advice {
	if a.Fix != "" {
		a.Fix += " "
	}
	a.Fix += fmt.Sprintf(format, args...)
	return a
}

// set recommends configs. The format completes the sentence with their effect.
func (a *Advice) set(configs, format string, args ...any) *Advice {
	a.Configs = configs
	return a.fix("Set %s to %s.", configs, fmt.Sprintf(format, args...))
}

func (a *Advice) minorIf(minor bool) *Advice {
	a.Minor = minor
	return a
}

func interval(bytes int64) string { return fmt.Sprint("index.interval.bytes=", bytes) }

func (a advisor) missingIndex() *Advice {
	if a.Missing == 0 {
		return nil
	}
	return problem(MissingIndex, "An index file is missing in %d of the segments of %s, so a lookup there may read "+
		"the whole segment.", a.Missing, a.name).
		fix("A Tidemark broker rebuilds the file; on a stopped node, run tidemark log repair.")
}

// HasTimeGaps reports whether timestamp lookups need long scans unless they use timestamp summaries.
func (st Stats) HasTimeGaps() bool {
	return st.ByTime > max(LongTimeGap, 4*st.ByOffset) ||
		st.Batches != nil && st.Batches.TimeScan > max(2*LongScan, 4*st.ByOffset)
}

func (a advisor) timestamps() (p *Advice) {
	batches := cmp.Or(a.Batches, new(Batches))
	switch {
	case a.NoTimestamps > 0:
		p = problem(NoTimestamps, "The time index is empty in %d of the segments of %s. If producers send no timestamps, "+
			"timestamp lookups cannot find their records.", a.NoTimestamps, a.name)
		if !a.Configs.LogAppendTime {
			return p.fix("Upgrade those producers. %s", AppendTimeAdvice)
		}
	case a.Future > 0:
		p = problem(FutureRecord, "A timestamp is in the future in %d of the segments of %s. Lookups of later times stop "+
			"at that record, and time-based retention waits for it.", a.Future, a.name)
		if batches.Future != "" {
			p.Problem += " The first is at " + batches.Future + "."
		}
		if !a.Configs.RejectsFuture {
			return p.set(fmt.Sprint("message.timestamp.after.max.ms=", futureMs), "reject such records")
		}
	case !a.onlyTidemark && a.HasTimeGaps():
		p = problem(OutOfOrder, "Timestamps repeat or go backwards, so Kafka's timestamp lookups scan about %s in %s. "+
			"Tidemark needs no such scan.", size(a.ByTime), a.WorstByTime)
		if !a.Configs.LogAppendTime {
			return p.fix("%s", batches.Late.Fix())
		}
	default:
		return nil
	}
	return p.fix("The topic's configs already prevent producers from causing this.")
}

// intervalIsWide reports whether index.interval.bytes explains long scans. Entries that are more than two intervals
// apart have only one batch between them, and no interval would add an entry there.
func (a advisor) intervalIsWide() bool {
	if a.Batches != nil {
		return a.Interval >= LongScan && a.Batches.Unindexed >= LongScan
	}
	return a.Interval >= LongScan && LongScan <= a.ByOffset && a.ByOffset <= 2*a.Interval
}

func (a advisor) sparseIndex() *Advice {
	slowed := "A fetch, or Kafka's timestamp lookup,"
	if a.onlyTidemark {
		slowed = "A fetch"
	}
	switch b := a.Batches; {
	case a.intervalIsWide():
		return problem(SparseIndex, "%s in %s scans up to %s because index.interval.bytes is %d.", slowed, a.name,
			size(min(a.Interval, a.LogBytes)), a.Interval).
			set(interval(defaultInterval), "limit scans by offset in new segments to %s and one batch",
				size(defaultInterval)).
			fix("Afterwards, tidemark why shows how to rebuild the existing indexes.")
	case b != nil && b.Unindexed >= LongScan:
		return problem(SparseIndex, "%s in segment %d of %s can scan %s or more because its index is that sparse.", slowed,
			b.UnindexedIn, a.name, size(b.Unindexed)).
			fix("Check index.interval.bytes. To rebuild the index, stop the broker, remove the segment's .index and " +
				".timeindex, and run tidemark log repair.")
	}
	return nil
}

func (a advisor) hugeBatches() *Advice {
	switch b := a.Batches; {
	case b != nil && b.TypicalBytes >= LongScan:
		return problem(HugeBatches, "A lookup in %s reads about %s because its batches are that large, and an index "+
			"cannot point into a batch.", a.name, size(b.TypicalBytes)).minorIf(b.TypicalBytes <= commonBatch).
			fix("Lower the producer's batch.size, for example to %d. Existing batches keep their size.", goodBatch)
	case b == nil && a.ByOffset >= LongScan && !a.intervalIsWide():
		return problem(HugeBatches, "Index entries of %s are %s apart, because batches are that large or "+
			"index.interval.bytes used to be.", a.name, size(a.ByOffset)).minorIf(a.ByOffset <= commonBatch).
			fix("If the batches hold many records, lower the producer's batch.size to %d, so that lookups read %d times "+
				"less. tidemark log stats shows which case applies.", goodBatch, a.ByOffset/goodBatch)
	}
	return nil
}

// saves reports whether indexes of the given total size would need much less of the page cache than the current ones.
// It assumes the worst case, in which the last page of each file is nearly empty.
func (a advisor) saves(indexBytes, segments int64) bool {
	return a.PageBytes-(indexBytes+2*segments*smallestPage) >= max(a.PageBytes/3, leastSaving)
}

// indexBytesAt returns an upper bound for the size of the indexes if their entries were at least an interval apart.
func (a advisor) indexBytesAt(interval int64) int64 {
	entries := a.IndexedBytes / max(interval, 1)
	offsets := (a.Intervals - a.Segments) * index.OffsetEntrySize
	return min(offsets, entries*index.OffsetEntrySize) +
		min(a.IndexBytes-offsets, (entries+a.Segments)*index.TimeEntrySize)
}

// raiseInterval adds the advice to set a larger interval. It returns nil if that would save little, for example because
// the batches are larger than the interval.
func (a advisor) raiseInterval(p *Advice, to int64) *Advice {
	now, bytes := a.indexBytesAt(a.Interval), a.indexBytesAt(to) // old segments may have had a smaller interval
	// The new interval must save a third of the indexes, and a third of the pages that they occupy.
	if now-bytes < max(now/3, leastSaving) || !a.saves(bytes, a.Segments) {
		return nil
	}
	return p.set(interval(to), "shrink the indexes for the same data in new segments from %s to at most %s",
		size(now), size(bytes)).fix("Lookups by offset then scan up to %s and one batch.", size(to))
}

func (a advisor) denseIndex() *Advice {
	if a.IndexBytes <= a.LogBytes/50 {
		return nil
	}
	return a.raiseInterval(problem(DenseIndex, "The indexes of %s take %s for %s of log because index.interval.bytes is "+
		"%d.", a.name, size(a.IndexBytes), size(a.LogBytes), a.Interval).minorIf(a.IndexBytes <= largeIndexes),
		defaultInterval)
}

func (a advisor) fullIndex() *Advice {
	if a.RolledByIndex == 0 || a.denseIndex() != nil { // fewer entries are better than room for more
		return nil
	}
	return problem(FullIndex, "An index is full in %d of the segments of %s because segment.index.bytes is %d, so "+
		"segments roll early.", a.RolledByIndex, a.name, a.Configs.SegmentIndexBytes).
		set(fmt.Sprint("segment.index.bytes=", a.NeededIndexBytes), "let new segments grow to their size or time limit")
}

// coldCache recommends a config only if no other rule does, because the estimates assume one change at a time.
func (a advisor) coldCache() *Advice {
	if a.Cached < 0 || a.Cached >= residencyGoal {
		return nil
	}
	p := problem(ColdCache, "First lookups in %s may wait for the disk because %.0f%% of its indexes (%s) are in the "+
		"page cache.", a.name, math.Floor(100*a.Cached), size(a.IndexBytes)).minorIf(a.IndexBytes <= largeIndexes).
		fix("That is normal for indexes that are rarely used. If repeated lookups stay slow, leave more memory to the " +
			"page cache, where indexes compete with records.")
	if a.RolledByIndex == 0 && a.denseIndex() == nil && a.raiseInterval(p, widestInterval) == nil {
		a.raiseSegmentBytes(p)
	}
	return p
}

// raiseSegmentBytes adds the advice to use larger segments, if their size limit leaves index pages mostly empty.
func (a advisor) raiseSegmentBytes(p *Advice) {
	c := a.Configs
	if c.SegmentBytes < minSegmentBytes || c.RecommendedSegmentBytes < 2*c.SegmentBytes || a.RolledBySize == 0 ||
		!a.saves(a.IndexBytes, a.Segments-a.RolledBySize+a.RolledBySize*c.SegmentBytes/c.RecommendedSegmentBytes) {
		return
	}
	configs := fmt.Sprint("segment.bytes=", c.RecommendedSegmentBytes)
	if limit := indexLimitFor(c.RecommendedSegmentBytes, max(a.IndexedBytes/a.Intervals, 1)); limit > c.SegmentIndexBytes {
		configs += fmt.Sprint(",segment.index.bytes=", limit)
	}
	p.set(configs, "get fewer index files, which now need %s of the cache because each takes at least one page",
		size(a.PageBytes)).fix("Records then wait longer for retention, compaction and uploads, up to segment.ms.")
}
