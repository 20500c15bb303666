package monitor

import (
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
)

var (
	segmentsRolled = ofLogs.counter("tidemark_segments_rolled_total",
		"Times that a log rolled a new segment.")
	segmentsDeleted = ofLogs.counter("tidemark_segments_deleted_total",
		"Segments that were deleted.")
	segmentsCompacted = ofCompaction.counter("tidemark_segments_compacted_total",
		"Segments that compaction replaced.")
	flushCount = ofLogs.counter("tidemark_flushes_total",
		"Flushes of a log.")
	flushTime = ofLogs.histogram("tidemark_flush_seconds", latencyBuckets,
		"Duration of the flushes of logs. Kafka: LogFlushRateAndTimeMs.")
	diskFullRefusals = ofLogs.counter("tidemark_disk_full_refusals_total",
		"Changes that were rejected because a disk was full.")
	lookupsInBatches = ofLookups.counter("tidemark_lookup_marked_total",
		"Lookups that skipped part of a large batch, with the help of cached positions and times of its "+
			"records.")
	summarySearches = ofLookups.counter("tidemark_lookup_summary_searches_total",
		"Segments that a timestamp lookup searched using their timestamp summary, because the time index has a gap.")
	summariesBuilt = ofLookups.counter("tidemark_lookup_summaries_built_total",
		"Timestamp summaries built because a lookup needed them, by reading all batch headers of a segment.")
	keyIndexSearches = ofLookups.counter("tidemark_key_index_searches_total",
		"Segments that were searched using their key index.")
	keyIndexesInvalid = ofLookups.counter("tidemark_key_index_invalid_total",
		"Times that a search ignored a key index because it was corrupt, incomplete or outdated.")
	keyIndexesBuilt = ofLookups.counter("tidemark_key_index_builds_total",
		"Key indexes that were built.")
)

// WatchLogs adds the metrics shared by all logs. It must be called before a log is opened.
func (m *Metrics) WatchLogs(logs *commitlog.Metrics) {
	flushes := flushTime.newHistograms(m.registry).WithLabelValues()
	logs.Flushed = func(took time.Duration) { flushes.Observe(took.Seconds()) }
	m.watch(func(s *samples) {
		s.addInt(segmentsRolled, logs.Rolls.Load())
		s.addInt(segmentsDeleted, logs.SegmentsDeleted.Load())
		s.addInt(segmentsCompacted, logs.SegmentsCompacted.Load())
		s.addInt(flushCount, logs.Flushes.Load())
		s.addInt(diskFullRefusals, logs.DiskFull.Load())
		s.addInt(lookupsInBatches, logs.Segment.TimeStepSearches.Load())
		s.addInt(summarySearches, logs.Segment.SummarySearches.Load())
		s.addInt(summariesBuilt, logs.Segment.SummariesBuilt.Load())
		s.addInt(keyIndexSearches, logs.Segment.KeyIndexSearches.Load())
		s.addInt(keyIndexesInvalid, logs.Segment.KeyIndexesInvalid.Load())
		s.addInt(keyIndexesBuilt, logs.Segment.KeyIndexesBuilt.Load())
		readRecovery(s, logs)
		readCorruption(s, logs)
	})
}

var (
	segmentsRecovered = ofBroker.counter("tidemark_segments_recovered_total",
		"Segments that recovery read.")
	recoveryBytes = ofBroker.gauge("tidemark_recovery_bytes",
		"Bytes that recovery has to read.")
	recoveryBytesRead = ofBroker.gauge("tidemark_recovery_bytes_read",
		"Bytes that recovery has read.")
	recoveryCutBytes = ofBroker.counter("tidemark_recovery_cut_bytes_total",
		"Bytes that recovery or an unclean truncation moved to cut-* files.")
)

func readRecovery(s *samples, logs *commitlog.Metrics) {
	s.addInt(segmentsRecovered, logs.SegmentsRecovered.Load())
	s.addInt(recoveryBytes, logs.RecoveryBytes.Load())
	s.addInt(recoveryBytesRead, logs.RecoveryBytesRead.Load())
	s.addInt(recoveryCutBytes, logs.CutBytes.Load())
}

var (
	damages = ofCorruption.gauge("tidemark_damages",
		"Corrupt ranges found since startup.")
	damagedBytes = ofCorruption.gauge("tidemark_damaged_bytes",
		"Bytes in the corrupt ranges.")
	seals = ofCorruption.counter("tidemark_seals_total",
		"Segments for which a verification record was written.")
	sealsVoid = ofCorruption.counter("tidemark_seals_void_total",
		"Verification records that were ignored, because the files of their segment had changed.")
	segmentsReread = ofCorruption.counter("tidemark_segments_reread_total",
		"Verified segments that the scrub read again.")
	indexesRebuilt = ofCorruption.counter("tidemark_indexes_rebuilt_total",
		"Times that the offset and time indexes of a segment were rebuilt.")
	txnIndexesRebuilt = ofCorruption.counter("tidemark_txn_indexes_rebuilt_total",
		"Transaction indexes that were rebuilt.")
)

func readCorruption(s *samples, logs *commitlog.Metrics) {
	s.addInt(damages, logs.Segment.Corruptions.Load())
	s.addInt(damagedBytes, logs.Segment.CorruptBytes.Load())
	s.addInt(seals, logs.Seals.Load())
	s.addInt(sealsVoid, logs.Segment.SealsInvalid.Load())
	s.addInt(segmentsReread, logs.Reread.Load())
	s.addInt(indexesRebuilt, logs.Segment.IndexesRebuilt.Load())
	s.addInt(txnIndexesRebuilt, logs.Segment.TxnIndexesRebuilt.Load())
}

var (
	openFiles = ofLogs.gauge("tidemark_open_files",
		"Log and index files that are open.")
	fileOpens = ofLogs.counter("tidemark_file_opens_total",
		"Times that a log or index file was opened.")
	indexCacheBytes = ofLookups.gauge("tidemark_index_cache_bytes",
		"Size of the cache of index pages.")
	indexCacheHits = ofLookups.counter("tidemark_index_cache_hits_total",
		"Index pages that were found in the cache.")
	indexCacheMisses = ofLookups.counter("tidemark_index_cache_misses_total",
		"Reads of index files for pages that were not in the cache.")
)

// WatchCaches adds the metrics of the open file cache and the index page cache.
func (m *Metrics) WatchCaches(files *filecache.Cache, pages *index.Cache) {
	m.watch(func(s *samples) {
		f, p := files.Stats(), pages.Stats()
		s.add(openFiles, float64(f.Open))
		s.addInt(fileOpens, f.Opens)
		s.addInt(indexCacheBytes, p.SizeBytes)
		s.addInt(indexCacheHits, p.Hits)
		s.addInt(indexCacheMisses, p.Misses)
	})
}
