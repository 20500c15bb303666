package web

import (
	"context"
	"fmt"
	"math"
	"slices"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// view holds the query and the logs for one page, or for one section of a static report. Its methods build the template
// data.
type view struct {
	query
	source Source
	cache  *timeline.Cache
	memory record.Memory
	anchor string // section anchor; set only in a static report

	visitor visitor // set only on the node that serves the page

	loaded []*loadedPartition // the local logs, while a broker describes them
	extent
	step int64 // the length of a bar in ms
	bars []timeline.Bar

	// These combine the parts from all brokers; see combine.
	shown      []partitionFacts // sorted by id
	problems   []string         // messages about data that could not be loaded
	markTexts  []segmentMarks   // by bar
	indexes    indexstats.Stats
	indexCache cacheCounts
	tiering    tieringPanel
}

// loadedPartition is a local partition that can be read.
type loadedPartition struct {
	Partition
	tiers    commitlog.TieredLog
	timeline *timeline.Log
	last     int64 // the newest timestamp that is not in the future, or unset
}

// extent is the size and the time range of some partitions.
type extent struct {
	Bytes       int64
	RemoteBytes int64 // the part of Bytes that has no local copy
	Segments    int
	First, Last int64 // unset if there are no records
}

var emptyExtent = extent{First: unset, Last: unset}

func (e extent) plus(o extent) extent {
	if o.Last != unset && (e.Last == unset || o.First < e.First) {
		e.First = o.First
	}
	return extent{e.Bytes + o.Bytes, e.RemoteBytes + o.RemoteBytes, e.Segments + o.Segments, e.First, max(e.Last, o.Last)}
}

func (p Partition) name() string { return fmt.Sprintf("%s-%d", p.Topic, p.ID) }

func (v *view) inReport() bool { return v.anchor != "" }

func (v *view) name() string { return nameOf(v.topic, v.partition) }

func nameOf(topic string, partition int64) string {
	if partition == unset {
		return topic
	}
	return topic + "-" + itoa(partition)
}

func (v *view) selects(partition int32) bool {
	return v.partition == unset || v.partition == int64(partition)
}

// selectedPartitions returns the partitions that the URL asks for.
func (v *view) selectedPartitions(all []Partition) ([]Partition, error) {
	some := slices.DeleteFunc(slices.Clone(all), func(p Partition) bool { return !v.selects(p.ID) })
	if len(some) == 0 {
		return nil, fmt.Errorf("%s: %w", v.name(), errNotFound)
	}
	return some, nil
}

// storeContext returns the context for all of the view's requests to object storage.
func (v *view) storeContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if v.inReport() {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, objectStorageTimeout)
}

// load opens local partitions and finds their extent. storeCtx comes from storeContext.
func (v *view) load(ctx, storeCtx context.Context, partitions []Partition) error {
	v.extent = emptyExtent
	for _, p := range partitions {
		if err := v.loadPartition(ctx, storeCtx, p); err != nil {
			v.problems = append(v.problems, fmt.Sprintf("%s cannot be read: %v", p.name(), err))
		}
	}
	v.chooseCounting()
	return ctx.Err()
}

// chooseCounting decides from the extent whether the bars count the records.
func (v *view) chooseCounting() {
	requestedAndAllowed := v.exact && v.Bytes <= maxExactBytes
	smallLogInReport := v.inReport() && v.Bytes <= smallLogBytes && v.Segments < 4*maxBars
	v.exact = requestedAndAllowed || smallLogInReport
}

func (v *view) loadPartition(ctx, storeCtx context.Context, p Partition) error {
	if p.Offline != nil {
		return p.Offline
	}
	tiers := p.Log.TieredLog(storeCtx)
	log, err := v.cache.OpenTiers(ctx, p.Log, tiers)
	if err == nil && v.inReport() { // a report cannot be zoomed, so get the exact start of the first segment now
		err = log.LoadSegmentIndexes(&log.Placed[0])
	}
	if err != nil {
		return err
	}
	if log.RemoteErr != nil {
		v.problems = append(v.problems, fmt.Sprintf("Only the local part of %s is shown: %v", p.name(), log.RemoteErr))
	}
	first, last, err := log.TimeRange(v.now.UnixMilli())
	if err != nil {
		return err
	}
	if p.Corrupt != nil && v.inReport() { // safe to modify, because report sections share no cache
		for i := range log.Placed {
			s := &log.Placed[i]
			s.Corrupt, s.IndexesChecked = p.Corrupt[s.BaseOffset], !p.Corrupt[s.BaseOffset]
		}
	}
	v.extent = v.plus(extent{log.Bytes, log.RemoteBytes, len(log.Placed), first, last})
	v.loaded = append(v.loaded, &loadedPartition{p, tiers, log, last})
	return nil
}

const (
	// maxExactBytes is the largest log size for which a user can request exact record counts.
	maxExactBytes = 64 << 20
	// A log of up to smallLogBytes is cheap to read, so static reports and the overview's links use exact counts for it.
	smallLogBytes = 4 << 20
)

func (v *view) readOptions() timeline.ReadOptions {
	return timeline.ReadOptions{Memory: v.memory, SpreadBytes: true}
}

// readTimeRange extends the extent to the late records, which only an exact count shows at their own timestamps.
func (v *view) readTimeRange(ctx context.Context) {
	if !v.exact {
		return
	}
	for _, p := range v.loaded {
		first, last, err := p.timeline.ReadTimeRange(ctx, v.now.UnixMilli(), v.readOptions())
		if err != nil {
			return // fillBars reports it
		}
		v.extent = v.plus(extent{First: first, Last: last})
	}
}

// fillBars adds the loaded partitions to the bars. If their records cannot be counted, it estimates them.
func (v *view) fillBars(ctx context.Context) error {
	counted := slices.Clone(v.bars)
	for i := 0; i < len(v.loaded) && v.exact; i++ {
		err := v.loaded[i].timeline.CountInto(ctx, counted, v.readOptions())
		v.exact = err == nil
		if err != nil && !v.inReport() {
			v.problems = append(v.problems, err.Error())
		}
	}
	if v.exact {
		v.bars = counted
		return nil
	}
	v.loadRemoteIndexes()
	estimator := &timeline.Estimator{ReadOptions: v.readOptions()}
	for _, p := range v.loaded {
		if err := p.timeline.AddTo(ctx, v.bars, estimator); err != nil {
			return err
		}
	}
	return nil
}

const maxBars = 96

// makeBars covers the selected time range, or else all data. It extends to the present unless that would squeeze the
// data, so that stopped traffic shows as a gap.
func (v *view) makeBars() {
	if v.Last == unset {
		return
	}
	// Lists and searches take any timestamp, but the time axis has an end.
	axisEnd := timeline.ClampTimestamp(math.MaxInt64)
	from, to, now := min(v.from, axisEnd-1), min(v.to, axisEnd), v.now.UnixMilli()
	if to == unset {
		to = v.Last + 1
		if from != unset || now-v.Last < max(v.Last-v.First, timeline.Minute) {
			to = max(to, now, from+1)
		}
	}
	if from == unset {
		from = max(min(v.First, to-maxBars), 0)
	}
	v.step = timeline.Step(to-from, maxBars)
	v.bars = timeline.NewBars(from, to, v.step, v.now.Location())
}

// window returns the times at the left and the right edge of the chart.
func (v *view) window() (from, to int64) { return v.bars[0].From, v.bars[len(v.bars)-1].To }

// x returns the position of a time along the chart's width. Times outside it are clamped to its edges.
func (v *view) x(ms int64) percent {
	from, to := v.window()
	return 100 * percent(min(max(ms, from), to)-from) / percent(to-from)
}
