package monitor

import (
	"math"
	"strconv"
	"time"

	"tidemark/internal/storage/jobs/cleaner"
)

var (
	cleanerRounds = ofCompaction.counter("tidemark_cleaner_rounds_total",
		"Times that the cleaner compacted a partition.")
	cleanerRead = ofCompaction.counter("tidemark_cleaner_read_bytes_total",
		"Bytes that compaction read.")
	cleanerWritten = ofCompaction.counter("tidemark_cleaner_written_bytes_total",
		"Bytes that compaction wrote.")
	cleanerDropped = ofCompaction.counter("tidemark_cleaner_dropped_records_total",
		"Records that compaction removed.")
	cleanerInvalid = ofCompaction.counter("tidemark_cleaner_invalid_records_total",
		"Records without a key that compaction encountered.")
	cleanerDue = ofCompaction.gauge("tidemark_cleaner_due_partitions",
		"Partitions that were due for compaction at the cleaner's last check.")
	cleanerDirtiest = ofCompaction.gauge("tidemark_cleaner_max_dirty_ratio",
		"Highest dirty ratio at the cleaner's last check. Kafka: max-dirty-percent.")
	cleanerDelay = ofCompaction.gauge("tidemark_cleaner_max_delay_seconds",
		"How far the most overdue log is past max.compaction.lag.ms. Kafka: max-compaction-delay-secs.")
	cleanerBuffer = ofCompaction.gauge("tidemark_cleaner_buffer_utilization",
		"Utilization of the offset map in the last compaction, from 0 to 1. Kafka: max-buffer-utilization-percent.")
	cleanerRecopied = ofCompaction.gauge("tidemark_cleaner_recopy_ratio",
		"Bytes written divided by bytes read in the last compaction. Kafka: cleaner-recopy-percent.")
	cleanerTook = ofCompaction.gauge("tidemark_cleaner_last_round_seconds",
		"Duration of the last compaction. Kafka: max-clean-time-secs.")
	cleanerIdle = ofCompaction.gauge("tidemark_cleaner_idle_seconds",
		"Time since the cleaner last looked for work. Kafka: time-since-last-run-ms.")
	cleanerLeftOut = ofCompaction.gauge("tidemark_cleaner_left_out_segments",
		"Segments that compaction skips because it cannot read them.")
	uncleanableCount = ofCompaction.gauge("tidemark_cleaner_uncleanable_partitions",
		"Partitions whose compaction failed. Kafka: uncleanable-partitions-count.")
	uncleanableBytes = ofCompaction.gauge("tidemark_cleaner_uncleanable_bytes",
		"Dirty bytes in the partitions whose compaction failed. Kafka: uncleanable-bytes.")
	uncleanable = ofCompaction.gauge("tidemark_cleaner_uncleanable",
		"1 for each partition whose compaction failed.", "topic", "partition", "dir", "reason")
)

func readCleaner(s *samples, c *cleaner.Cleaner) {
	m := c.Metrics()
	s.addInt(cleanerRounds, m.Rounds.Load())
	s.addInt(cleanerRead, m.BytesRead.Load())
	s.addInt(cleanerWritten, m.BytesWritten.Load())
	s.addInt(cleanerDropped, m.RecordsDropped.Load())
	s.addInt(cleanerInvalid, m.InvalidRecords.Load())
	s.add(cleanerDue, float64(m.Due()))
	s.add(cleanerDirtiest, m.Dirtiest())
	s.add(cleanerDelay, m.MaxDelay().Seconds())
	s.add(cleanerBuffer, m.BufferUtilization())
	s.add(cleanerRecopied, m.Recopied())
	s.add(cleanerTook, m.Took().Seconds())
	s.add(cleanerIdle, secondsSince(m.LastPass()))
	s.add(cleanerLeftOut, float64(c.SkippedSegments()))
	s.add(uncleanableCount, float64(len(c.Uncleanable())))
}

// secondsSince returns NaN for an event that has not happened yet.
func secondsSince(t time.Time) float64 {
	if t.IsZero() {
		return math.NaN()
	}
	return time.Since(t).Seconds()
}

func (n *Node) readUncleanable(s *samples) {
	for _, u := range n.Dirs.Cleaner().Uncleanable() {
		s.add(uncleanable, 1, u.Name.Topic, strconv.Itoa(int(u.Name.Partition)), u.Dir, u.Reason.Error())
	}
}
