package broker

import (
	"math"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/cleaner"
	"tidemark/internal/storage/logdir"
)

func (m *brokerMetrics) watchStorage(b *Broker) {
	m.watch(map[string]func() int64{
		"tidemark_index_cache_hits_total":   func() int64 { return b.pages.Stats().Hits },
		"tidemark_index_cache_misses_total": func() int64 { return b.pages.Stats().Misses },
		"tidemark_index_cache_bytes":        func() int64 { return b.pages.Stats().SizeBytes },
		"tidemark_lookup_marked_total":      b.logs.Segment.Marked.Load,
		"tidemark_open_files":               func() int64 { return int64(b.files.Stats().Open) },
		"tidemark_file_opens_total":         func() int64 { return b.files.Stats().Opens },
		"tidemark_segments_rolled_total":    b.logs.Rolls.Load,
		"tidemark_segments_deleted_total":   b.logs.SegmentsDeleted.Load,
		"tidemark_segments_compacted_total": b.logs.SegmentsCompacted.Load,
		"tidemark_segments_recovered_total": b.logs.SegmentsRecovered.Load,
		"tidemark_recovery_cut_bytes_total": b.logs.CutBytes.Load,
		"tidemark_recovery_bytes":           b.logs.RecoveryBytes.Load,
		"tidemark_recovery_bytes_read":      b.logs.RecoveryBytesRead.Load,
		"tidemark_flushes_total":            b.logs.Flushes.Load,
		"tidemark_partitions":               b.partitionCount,
		"tidemark_partitions_found":         func() int64 { _, total := b.loadProgress(); return total },
		"tidemark_partitions_loaded":        func() int64 { done, _ := b.loadProgress(); return done },
		"tidemark_parked_wakeups_total":     b.wakeUps,
		"tidemark_start_milliseconds":       func() int64 { return time.Duration(b.startTook.Load()).Milliseconds() },
	})
	flushes := m.histogram("tidemark_flush_seconds", 1e-4, 4, 10)
	b.logs.Flushed = func(took time.Duration) { flushes.Update(took.Seconds()) }
	m.watchIntegrity(b)
	m.watchCleaner(b)
}

// watchIntegrity registers the metrics about checks and damage of stored data.
func (m *brokerMetrics) watchIntegrity(b *Broker) {
	m.watch(map[string]func() int64{
		"tidemark_segments_proven":           func() int64 { n, _ := b.provenSegments(); return n },
		"tidemark_segments_unproven":         func() int64 { _, n := b.provenSegments(); return n },
		"tidemark_scrub_running":             func() int64 { return b.scrubState().running() },
		"tidemark_scrub_bytes_total":         func() int64 { return b.scrubState().BytesRead },
		"tidemark_seals_total":               b.logs.Seals.Load,
		"tidemark_seals_void_total":          b.logs.Segment.SealsVoid.Load,
		"tidemark_segments_reread_total":     b.logs.Reread.Load,
		"tidemark_indexes_rebuilt_total":     b.logs.Segment.IndexesRebuilt.Load,
		"tidemark_txn_indexes_rebuilt_total": b.logs.Segment.TxnIndexesRebuilt.Load,
		"tidemark_damages":                   b.logs.Segment.Damages.Load,
		"tidemark_damaged_bytes":             b.logs.Segment.DamagedBytes.Load,
		"tidemark_disk_full_refusals_total":  b.logs.DiskFull.Load,
	})
}

func (b *Broker) provenSegments() (proven, unproven int64) {
	if b.dirs == nil {
		return 0, 0
	}
	return b.dirs.Proven()
}

// scrubbed is a logdir.ScrubState with its flag as a number.
type scrubbed struct{ logdir.ScrubState }

func (s scrubbed) running() int64 {
	if s.Running {
		return 1
	}
	return 0
}

func (b *Broker) scrubState() scrubbed {
	if b.dirs == nil {
		return scrubbed{}
	}
	return scrubbed{b.dirs.Scrubbed()}
}

func (b *Broker) partitionCount() int64 {
	if !b.hasReplicas.Load() {
		return 0
	}
	return int64(len(b.replicas.Partitions()))
}

// loadProgress returns how many partitions have been loaded and how many were found.
func (b *Broker) loadProgress() (done, total int64) {
	if b.dirs == nil {
		return 0, 0
	}
	return b.dirs.Progress()
}

func (b *Broker) wakeUps() int64 {
	if !b.hasReplicas.Load() {
		return 0
	}
	return b.replicas.WakeUps()
}

func (m *brokerMetrics) watchCleaner(b *Broker) {
	count := func(of func(*cleaner.Metrics) *atomic.Int64) func(*cleaner.Cleaner) float64 {
		return func(c *cleaner.Cleaner) float64 { return float64(of(c.Metrics()).Load()) }
	}
	for name, read := range map[string]func(*cleaner.Cleaner) float64{
		"rounds_total":          count(func(m *cleaner.Metrics) *atomic.Int64 { return &m.Rounds }),
		"read_bytes_total":      count(func(m *cleaner.Metrics) *atomic.Int64 { return &m.BytesRead }),
		"written_bytes_total":   count(func(m *cleaner.Metrics) *atomic.Int64 { return &m.BytesWritten }),
		"dropped_records_total": count(func(m *cleaner.Metrics) *atomic.Int64 { return &m.RecordsDropped }),
		"invalid_records_total": count(func(m *cleaner.Metrics) *atomic.Int64 { return &m.InvalidRecords }),
		"due_partitions":        func(c *cleaner.Cleaner) float64 { return float64(c.Metrics().Due()) },
		"max_dirty_ratio":       func(c *cleaner.Cleaner) float64 { return c.Metrics().Dirtiest() },
		"max_delay_seconds":     func(c *cleaner.Cleaner) float64 { return c.Metrics().MaxDelay().Seconds() },
		"buffer_utilization":    func(c *cleaner.Cleaner) float64 { return c.Metrics().BufferUtilization() },
		"recopy_ratio":          func(c *cleaner.Cleaner) float64 { return c.Metrics().Recopied() },
		"last_round_seconds":    func(c *cleaner.Cleaner) float64 { return c.Metrics().Took().Seconds() },
		"idle_seconds":          idleSeconds,
		"uncleanable_partitions": func(c *cleaner.Cleaner) float64 {
			return float64(len(c.Uncleanable()))
		},
		"left_out_segments": func(c *cleaner.Cleaner) float64 { return float64(c.LeftOut()) },
		"uncleanable_bytes": func(c *cleaner.Cleaner) float64 { return float64(c.UncleanableBytes()) },
	} {
		m.set.NewGauge("tidemark_cleaner_"+name, func() float64 {
			if b.dirs == nil {
				return 0
			}
			return read(b.dirs.Cleaner())
		})
	}
}

// idleSeconds returns the time since a cleaner thread last looked for work, or NaN if none has yet.
func idleSeconds(c *cleaner.Cleaner) float64 {
	last := c.Metrics().LastPass()
	if last.IsZero() {
		return math.NaN()
	}
	return time.Since(last).Seconds()
}
