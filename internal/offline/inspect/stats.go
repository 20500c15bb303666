package inspect

import (
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Statistics describes the indexes, timestamps and retention of a partition.
type Statistics struct {
	Type               string              `json:"type"` // "statistics"
	Topic              string              `json:"topic"`
	Partition          int32               `json:"partition"`
	Dir                string              `json:"dir"`
	Segments           []SegmentStatistic  `json:"segments"`
	Batches            int64               `json:"batches"`
	Records            int64               `json:"records"`
	LogBytes           int64               `json:"logBytes"`
	IndexBytes         int64               `json:"indexBytes"` // used size of .index and .timeindex
	IndexIntervalBytes int64               `json:"indexIntervalBytes"`
	IntervalKnown      bool                `json:"indexIntervalKnown"` // false if the default is assumed
	SegmentIndexBytes  int64               `json:"segmentIndexBytes"`
	BetweenEntries     Distribution        `json:"bytesBetweenEntries"`
	ScanByOffset       Distribution        `json:"scanBytesByOffset"` // over all offsets
	ScanByTime         Distribution        `json:"scanBytesByTime"`   // assumes no timestamp summary
	AnswerBatches      Distribution        `json:"answerBatchBytes"`  // the batches that raise the largest timestamp
	OnlyTidemark       bool                `json:"onlyTidemark"`      // no Kafka serves the partition
	Timestamps         Timestamps          `json:"timestamps"`
	Retention          Retention           `json:"retention"`
	Advice             []indexstats.Advice `json:"advice,omitempty"`
	Indexes            indexstats.Stats    `json:"-"`
	Samples            []Sample            `json:"-"`
	CorruptParts       int64               `json:"-"`
}

// SegmentStatistic holds the statistics of one segment.
type SegmentStatistic struct {
	BaseOffset       int64 `json:"baseOffset"`
	NextOffset       int64 `json:"nextOffset"`
	SizeBytes        int64 `json:"sizeBytes"`
	OffsetEntries    int64 `json:"offsetIndexEntries"`
	TimeEntries      int64 `json:"timeIndexEntries"`
	ScanP99          int64 `json:"scanBytesByOffsetP99"`
	LargestTimestamp int64 `json:"largestTimestamp"`
	DueMs            int64 `json:"retentionDueMs"` // when the segment expires; -1 if never

	modifiedMs int64
}

// Timestamps describes how well the records are ordered by time.
type Timestamps struct {
	First        int64 `json:"first"` // first timestamp in offset order; -1 if none
	Smallest     int64 `json:"smallest"`
	Largest      int64 `json:"largest"`
	None         int64 `json:"none"`         // records without a timestamp
	MovesMaximum int64 `json:"movesMaximum"` // records newer than all before; timestamp lookups find only these
	OutOfOrder   int64 `json:"outOfOrder"`   // records older than an earlier record
	// WorstLagMs is the most by which a record is older than an earlier one. That record is at WorstLagOffset.
	WorstLagMs     int64   `json:"worstLagMs"`
	WorstLagOffset int64   `json:"worstLagOffset"`
	Future         Outlier `json:"future"`       // more than an hour after now
	Seconds        Outlier `json:"seconds"`      // look like seconds, not milliseconds
	Microseconds   Outlier `json:"microseconds"` // look like microseconds or nanoseconds
}

// Outlier counts suspicious records and identifies the first.
type Outlier struct {
	Count     int64 `json:"count"`
	Offset    int64 `json:"offset"`
	Timestamp int64 `json:"timestamp"`
}

func (o *Outlier) add(r *record.Record) {
	if o.Count == 0 {
		o.Offset = r.Offset
		o.Timestamp = r.Timestamp
	}
	o.Count++
}

// Sample is one batch in the chart of timestamps by offset.
type Sample struct {
	Offset    int64
	Timestamp int64 // largest timestamp in the batch, in ms
	Late      bool  // older than an earlier batch
}

// maxSamples limits the samples of a partition. At the limit, every second sample is dropped.
const maxSamples = 1500

// sampler keeps every stride-th batch for the chart, and late batches four times as often. Whenever it is full, it
// drops half of the samples and doubles the stride.
type sampler struct {
	all    []Sample
	stride int64
	seen   int64
	newest Sample // never dropped, so that even one timestamp from a wrong clock is visible
}

func (s *sampler) add(x Sample) {
	if x.Timestamp >= s.newest.Timestamp {
		s.newest = x
	}
	if s.stride == 0 {
		s.stride = 1
	}
	if s.seen%s.stride == 0 || x.Late && s.seen%max(1, s.stride/4) == 0 {
		s.all = append(s.all, x)
	}
	s.seen++
	if len(s.all) >= maxSamples {
		kept := s.all[:0]
		for i, x := range s.all {
			if i%2 == 0 {
				kept = append(kept, x)
			}
		}
		s.all = kept
		s.stride *= 2
	}
}

// ComputeStatistics reads a whole partition and returns its statistics. now is the reference for future timestamps and
// retention. progress, if not nil, receives the bytes read. It counts and skips corruption, and returns only I/O
// errors.
func ComputeStatistics(fsys vfs.FS, t target.Target, settings *target.Settings, now time.Time,
	progress func(int64)) (*Statistics, error) {
	cfg := indexstats.Config(fsys, t, settings)
	_, set := settings.Topic(t)
	segments, err := t.ListSegments(fsys)
	if err != nil {
		return nil, err
	}
	s := &statsCollector{fs: fsys, dir: t.Dir, nowMs: now.UnixMilli(), progress: progress, maximum: -1,
		start: target.StartOffset(fsys, t)}
	s.out = Statistics{
		Type: "statistics", Topic: t.Topic, Partition: t.Partition, Dir: t.Dir, Segments: []SegmentStatistic{},
		IndexIntervalBytes: int64(cfg.IndexIntervalBytes), SegmentIndexBytes: int64(cfg.SegmentIndexBytes),
		Timestamps:   Timestamps{First: -1, Smallest: -1, Largest: -1, WorstLagOffset: -1},
		OnlyTidemark: settings.OnlyTidemarkServes(t), Indexes: indexstats.New(cfg),
	}
	_, stored := settings.TopicID(t)
	defaultsKnown := stored && settings.HasProperties()
	s.out.IntervalKnown = defaultsKnown || set["index.interval.bytes"] != ""
	for _, segment := range segments {
		if t.IsPlaceholder(segment.Base) {
			continue
		}
		if err := s.segment(segment); err != nil {
			return nil, err
		}
	}
	s.out.BetweenEntries = s.between.Distribution()
	s.out.ScanByOffset, s.out.ScanByTime = s.byOffset.Distribution(), s.byTime.Distribution()
	s.out.AnswerBatches = s.answers.Distribution()
	s.out.Samples = s.samples.all
	if s.samples.stride > 1 {
		s.out.Samples = append(s.out.Samples, s.samples.newest)
	}
	if t.IsMetadata() { // the controller trims this log after snapshots; topic retention does not apply
		s.out.Retention = Retention{
			Policy: "none", RetentionMs: -1, RetentionBytes: -1, NextBase: -1, NextDueMs: -1, HeldBy: -1,
		}
		return &s.out, nil
	}
	s.batches.TypicalBytes = s.sizes.Typical()
	s.batches.TimeScan = max(s.out.ScanByTime.P99, s.out.ScanByTime.Mean) - s.out.AnswerBatches.P99
	s.out.Indexes.Batches = &s.batches
	s.out.Advice = s.out.Indexes.Advice(t.Name(), s.out.OnlyTidemark)
	if s.out.Retention.Tiered = cfg.RemoteCopyEnabled() && t.Remote == nil; s.out.Retention.Tiered {
		cfg = *cfg.Local()
	}
	s.retention(cfg, target.StartOffset(fsys, t))
	s.out.Retention.Assumed = cfg.CleanupPolicy.Delete() && set["retention.ms"] == "" && !defaultsKnown
	return &s.out, nil
}

type statsCollector struct {
	fs       vfs.FS
	dir      string
	nowMs    int64
	start    int64 // log start offset
	progress func(int64)
	out      Statistics
	samples  sampler
	maximum  int64 // the largest timestamp so far, across segments

	between, byOffset, byTime, answers histogram

	sizes   indexstats.BatchSizes
	batches indexstats.Batches
}

// countCorruption returns an OnCorruption that counts the skipped parts.
func countCorruption(parts *int64) func(rawlog.Corruption) error {
	return func(c rawlog.Corruption) error {
		if !c.UnwrittenTail() {
			*parts++
		}
		return nil
	}
}

func (s *statsCollector) segment(segment rawlog.Segment) error {
	info, err := s.fs.Stat(segment.Name)
	if err != nil {
		return err
	}
	base := segment.Base
	sim, err := s.newLookupSimulator(base)
	if err != nil {
		return err
	}
	defer sim.close()
	stat := SegmentStatistic{BaseOffset: base, NextOffset: base, SizeBytes: info.Size(), LargestTimestamp: -1, DueMs: -1}
	c := rawlog.NewCursor(s.fs, []rawlog.Segment{segment},
		rawlog.Options{Checksums: true, OnCorruption: countCorruption(&s.out.CorruptParts)})
	defer c.Close()
	end := int64(0)
	disorder := indexstats.Disorder{Largest: s.batches.Late}
	for c.Next() {
		h := c.Header()
		s.batch(sim, h, c.Pos())
		// The entries of batches that a running broker has appended meanwhile are not visible.
		if gap := c.Pos() - sim.start; gap > s.batches.Unindexed && c.Pos() < info.Size() && !sim.offsets.Missing() {
			s.batches.Unindexed = gap
			s.batches.UnindexedIn = base
		}
		end = c.End()
		stat.NextOffset = max(stat.NextOffset, h.NextOffset())
		stat.LargestTimestamp = max(stat.LargestTimestamp, h.MaxTimestamp)
		visit := s.record
		if h.IsControl() { // its timestamp is the broker's, and says nothing about the order of the data
			visit = func(*record.Record) { s.out.Records++ }
		} else if h.MaxTimestamp >= 0 && h.LastOffset >= s.start {
			disorder.Follow(h)
			disorder.Raise(h, func() int64 { return newestOffset(c) })
		}
		if s.batches.Future == "" && human.InFuture(h.MaxTimestamp, s.nowMs) {
			s.batches.Future = indexstats.RecordName(newestOffset(c), indexstats.ProducerOf(h))
		}
		if err := c.EachRecord(record.IterOptions{SkipKV: true}, visit); err != nil {
			if !rawlog.IsCorruption(err) {
				return err
			}
			s.out.CorruptParts++
		}
	}
	if err := c.Err(); err != nil {
		return err
	}
	s.batches.Late = disorder.Largest
	s.out.Indexes.AddSegment(indexstats.Segment{Dir: s.dir, BaseOffset: base, SizeBytes: end,
		OffsetEntries: sim.offsets.Entries, TimeEntries: sim.times.Entries, TimeGap: sim.timeGap,
		Active: segment.Limit == batchlog.NoLimit, NoIndex: sim.offsets.Missing() || sim.times.Missing(),
		NoTimestamps: stat.LargestTimestamp < 0, Future: human.InFuture(stat.LargestTimestamp, s.nowMs)})
	stat.modifiedMs = info.ModTime().UnixMilli()
	if stat.LargestTimestamp < 0 {
		stat.LargestTimestamp = stat.modifiedMs
	}
	stat.OffsetEntries = sim.offsets.Entries
	stat.TimeEntries = sim.times.Entries
	stat.ScanP99 = sim.byOffset.quantile(0.99)
	s.byOffset.Merge(&sim.byOffset)
	s.out.Segments = append(s.out.Segments, stat)
	s.out.LogBytes += info.Size()
	s.out.IndexBytes += sim.offsets.Entries*index.OffsetEntrySize + sim.times.Entries*index.TimeEntrySize
	return nil
}

func (s *statsCollector) batch(sim *lookupSimulator, h record.Header, pos int64) {
	if s.progress != nil {
		s.progress(int64(h.SizeBytes))
	}
	s.out.Batches++
	s.sizes.Add(h)
	sim.byOffsetScan(h, pos, &s.between)
	if h.MaxTimestamp > sim.maximum && h.LastOffset >= s.start {
		scan := sim.timeScan(h, pos)
		s.byTime.Add(scan, 1)
		sim.timeGap = max(sim.timeGap, scan-int64(h.SizeBytes))
		sim.maximum = h.MaxTimestamp
		s.answers.Add(int64(h.SizeBytes), 1)
	}
	if h.MaxTimestamp >= 0 && !h.IsControl() {
		s.samples.add(Sample{Offset: h.LastOffset, Timestamp: h.MaxTimestamp, Late: h.MaxTimestamp < s.maximum})
	}
}

func (s *statsCollector) record(r *record.Record) {
	s.out.Records++
	t, ts := &s.out.Timestamps, r.Timestamp
	if ts < 0 {
		t.None++
		return
	}
	if t.First < 0 {
		t.First, t.Smallest = ts, ts
	}
	t.Smallest = min(t.Smallest, ts)
	t.Largest = max(t.Largest, ts)
	switch {
	case ts > s.maximum:
		s.maximum = ts
		t.MovesMaximum++
	case ts < s.maximum:
		t.OutOfOrder++
		if lag := s.maximum - ts; lag > t.WorstLagMs {
			t.WorstLagMs = lag
			t.WorstLagOffset = r.Offset
		}
	}
	switch unit, _ := human.GuessUnit(ts); {
	case unit < time.Millisecond:
		t.Microseconds.add(r)
	case human.InFuture(ts, s.nowMs):
		t.Future.add(r)
	case unit == time.Second && ts > 1e9: // as seconds, a smaller number would be before 2001
		t.Seconds.add(r)
	}
}
