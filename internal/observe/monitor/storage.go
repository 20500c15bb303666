package monitor

import (
	"math"
	"sync/atomic"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/cleaner"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logdir"
)

// WatchLogs adds the metrics that all logs count into. It must be called before a log is opened.
func (m *Metrics) WatchLogs(logs *commitlog.Metrics) {
	m.watch(map[string]func() int64{
		"tidemark_lookup_marked_total":       logs.Segment.Marked.Load,
		"tidemark_segments_rolled_total":     logs.Rolls.Load,
		"tidemark_segments_deleted_total":    logs.SegmentsDeleted.Load,
		"tidemark_segments_compacted_total":  logs.SegmentsCompacted.Load,
		"tidemark_segments_recovered_total":  logs.SegmentsRecovered.Load,
		"tidemark_recovery_cut_bytes_total":  logs.CutBytes.Load,
		"tidemark_recovery_bytes":            logs.RecoveryBytes.Load,
		"tidemark_recovery_bytes_read":       logs.RecoveryBytesRead.Load,
		"tidemark_flushes_total":             logs.Flushes.Load,
		"tidemark_seals_total":               logs.Seals.Load,
		"tidemark_seals_void_total":          logs.Segment.SealsVoid.Load,
		"tidemark_segments_reread_total":     logs.Reread.Load,
		"tidemark_indexes_rebuilt_total":     logs.Segment.IndexesRebuilt.Load,
		"tidemark_txn_indexes_rebuilt_total": logs.Segment.TxnIndexesRebuilt.Load,
		"tidemark_damages":                   logs.Segment.Damages.Load,
		"tidemark_damaged_bytes":             logs.Segment.DamagedBytes.Load,
		"tidemark_disk_full_refusals_total":  logs.DiskFull.Load,
	})
	flushes := m.histogram("tidemark_flush_seconds", 1e-4, 4, 10)
	logs.Flushed = func(took time.Duration) { flushes.Update(took.Seconds()) }
}

// WatchCaches adds the metrics of the caches of open files and of index pages.
func (m *Metrics) WatchCaches(files *filecache.Cache, pages *index.Cache) {
	m.watch(map[string]func() int64{
		"tidemark_index_cache_hits_total":   func() int64 { return pages.Stats().Hits },
		"tidemark_index_cache_misses_total": func() int64 { return pages.Stats().Misses },
		"tidemark_index_cache_bytes":        func() int64 { return pages.Stats().SizeBytes },
		"tidemark_open_files":               func() int64 { return int64(files.Stats().Open) },
		"tidemark_file_opens_total":         func() int64 { return files.Stats().Opens },
	})
}

// WatchDecompression adds the memory that decompression has taken since the start.
func (m *Metrics) WatchDecompression(taken func() int64) {
	m.watch(map[string]func() int64{`tidemark_temporary_memory_bytes_total{use="decompression"}`: taken})
}

// WatchDirectories adds the metrics of loading, of the scrub and of compaction.
func (m *Metrics) WatchDirectories(dirs *logdir.Set) {
	m.watch(map[string]func() int64{
		"tidemark_partitions_found":  func() int64 { _, total := dirs.Progress(); return total },
		"tidemark_partitions_loaded": func() int64 { done, _ := dirs.Progress(); return done },
		"tidemark_segments_proven":   func() int64 { n, _ := dirs.Proven(); return n },
		"tidemark_segments_unproven": func() int64 { _, n := dirs.Proven(); return n },
		"tidemark_scrub_running":     func() int64 { return int64(oneIf(dirs.Scrubbed().Running)) },
		"tidemark_scrub_bytes_total": func() int64 { return dirs.Scrubbed().BytesRead },
	})
	m.watchCleaner(dirs)
}

// WatchReplicas begins to count the partitions.
func (m *Metrics) WatchReplicas(replicas *replica.Manager) { m.replicas.Store(replicas) }

func (m *Metrics) partitionCount() int64 {
	if r := m.replicas.Load(); r != nil {
		return int64(len(r.Partitions()))
	}
	return 0
}

func (m *Metrics) wakeUps() int64 {
	if r := m.replicas.Load(); r != nil {
		return r.WakeUps()
	}
	return 0
}

func (m *Metrics) watchCleaner(dirs *logdir.Set) {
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
			return read(dirs.Cleaner())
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
