package monitor

import (
	"tidemark/internal/storage/logdir"
)

var (
	partitionsFound = ofBroker.gauge("tidemark_partitions_found",
		"Partitions found at startup.")
	partitionsLoaded = ofBroker.gauge("tidemark_partitions_loaded",
		"Partitions loaded so far during startup.")
	segmentsProven = ofCorruption.gauge("tidemark_segments_proven",
		"Segments in which the checksums of all batches are verified.")
	segmentsUnproven = ofCorruption.gauge("tidemark_segments_unproven",
		"Segments with batches whose checksums are not verified yet.")
	scrubRunning = ofCorruption.gauge("tidemark_scrub_running",
		"1 while the scrub (background checksum verification) is reading segments.")
	scrubBytes = ofCorruption.counter("tidemark_scrub_bytes_total",
		"Bytes that the scrub read.")
	keyIndexesPending = ofLookups.gauge("tidemark_key_index_pending_segments",
		"Rolled segments whose key index has yet to be built or checked.")
)

// WatchDirectories adds the metrics for log loading, background verification (the scrub) and compaction.
func (m *Metrics) WatchDirectories(dirs *logdir.Manager) {
	m.watch(func(s *samples) {
		loaded, found := dirs.Progress()
		s.addInt(partitionsFound, found)
		s.addInt(partitionsLoaded, loaded)
		proven, unproven := dirs.CountVerified()
		s.addInt(segmentsProven, proven)
		s.addInt(segmentsUnproven, unproven)
		scrub := dirs.ScrubState()
		s.add(scrubRunning, oneIf(scrub.Running))
		s.addInt(scrubBytes, scrub.BytesRead)
		s.addInt(keyIndexesPending, dirs.KeyIndexesPending())
		readCleaner(s, dirs.Cleaner())
	})
}

var (
	directoryOffline = ofLogs.gauge("tidemark_log_directory_offline",
		"1 if the log directory cannot be used. Kafka: LogDirectoryOffline.", "dir")
	directoryCordoned = ofLogs.gauge("tidemark_log_directory_cordoned",
		"1 if the log directory accepts no new partitions.", "dir")
	directoryCapacity = ofLogs.gauge("tidemark_log_directory_capacity_bytes",
		"Size of the log directory's file system.", "dir")
	directoryFree = ofLogs.gauge("tidemark_log_directory_free_bytes",
		"Space that the broker can still use in the log directory.", "dir")
	partitionMoves = ofLogs.gauge("tidemark_partition_moves",
		"Moves to another log directory: `running`, which includes those that wait, or `stopped` by an error.",
		"state")
)

func (n *Node) readDirectories(s *samples) {
	for _, d := range n.Dirs.Directories() {
		s.add(directoryOffline, oneIf(d.Err != nil), d.Path)
		s.add(directoryCordoned, oneIf(d.Cordoned), d.Path)
		if d.Err != nil {
			continue
		}
		if total, usable, err := n.Dirs.Space(d.Path); err == nil && total >= 0 {
			s.add(directoryCapacity, float64(total), d.Path)
			s.add(directoryFree, float64(usable), d.Path)
		}
	}
	running, stopped := n.Dirs.Moves()
	s.add(partitionMoves, float64(running), "running")
	s.add(partitionMoves, float64(stopped), "stopped")
}
