package monitor

import (
	"strconv"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/observe/survey"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/scrub"
)

var (
	partitionsOffline = ofLogs.gauge("tidemark_partitions_offline",
		"Partitions whose log cannot be used. Kafka: OfflineReplicaCount.")
	logSize = ofLogs.gauge("tidemark_log_size_bytes",
		"Size of the .log files of all partitions.")
	topicSize = ofLogs.gauge("tidemark_topic_size_bytes",
		"Size of a topic's .log files.", "topic")
	partitionSize = ofLogs.gauge("tidemark_partition_size_bytes",
		"Size of a partition's .log files. Kafka: Size.", "topic", "partition")
	partitionSizeRatio = ofLogs.gauge("tidemark_partition_retention_size_ratio",
		"Size in both tiers divided by retention.bytes, if that is set. Kafka: RetentionSizeInPercent.",
		"topic", "partition")
	partitionStart = ofLogs.gauge("tidemark_partition_start_offset",
		"First offset that can be read. Kafka: LogStartOffset.", "topic", "partition")
	partitionEnd = ofLogs.gauge("tidemark_partition_end_offset",
		"Offset that the next record gets. Kafka: LogEndOffset.", "topic", "partition")
	partitionSegments = ofLogs.gauge("tidemark_partition_segments",
		"Segments of a partition. Kafka: NumLogSegments.", "topic", "partition")
	segmentCount = ofLogs.gauge("tidemark_segments",
		"Segments of all partitions.")

	lateTransactions = ofTransactions.gauge("tidemark_partitions_with_late_transactions",
		"Partitions whose oldest open transaction has not written for transaction.max.timeout.ms plus 5 "+
			"minutes. Kafka: PartitionsWithLateTransactionsCount.")
	stableOffsetLag = ofTransactions.gauge("tidemark_partition_last_stable_offset_lag",
		"Offsets that an open transaction hides from read_committed consumers. Kafka: LastStableOffsetLag.",
		"topic", "partition")
	maxStableOffsetLag = ofTransactions.gauge("tidemark_max_last_stable_offset_lag",
		"Largest lag of the last stable offset in any partition.")
	producerIDs = ofTransactions.gauge("tidemark_producer_ids",
		"Producer ids in the producer state, summed over all partitions. Kafka: ProducerIdCount.")
)

// lateTxnGrace is the time that a coordinator gets to abort a transaction after the longest possible timeout.
//
// Kafka's equivalent is ProducerStateManager.LATE_TRANSACTION_BUFFER_MS.
const lateTxnGrace = 5 * time.Minute

// logSums adds up the logs of all partitions.
type logSums struct {
	bytes, segments, producers, late, offline float64
	maxStableLag                              float64
	topicBytes                                map[string]float64
}

func (n *Node) readPartitions(totals, topics, partitions *samples) {
	sums := logSums{topicBytes: map[string]float64{}}
	for _, p := range n.Replicas.Partitions() {
		if log, err := p.Log(); err == nil && log != nil {
			n.readLog(partitions, p, log, &sums)
		} else {
			sums.offline++
		}
	}
	for topic, size := range sums.topicBytes {
		topics.add(topicSize, size, topic)
	}
	totals.add(logSize, sums.bytes)
	totals.add(segmentCount, sums.segments)
	totals.add(producerIDs, sums.producers)
	totals.add(partitionsOffline, sums.offline)
	if n.standalone {
		totals.add(controllerOffline, sums.offline)
	}
	totals.add(lateTransactions, sums.late)
	totals.add(maxStableOffsetLag, sums.maxStableLag)
}

func (n *Node) readLog(s *samples, p *replica.Partition, log *commitlog.Log, sums *logSums) {
	labels := []string{p.Topic, strconv.Itoa(int(p.ID))}
	if size, err := log.SizeBytes(); err == nil {
		sums.bytes += float64(size)
		sums.topicBytes[p.Topic] += float64(size)
		s.add(partitionSize, float64(size), labels...)
		if limit := log.Config().RetentionBytes; limit > 0 {
			s.add(partitionSizeRatio, float64(size+survey.OnlyRemoteBytes(&log.Reader))/float64(limit), labels...)
		}
	}
	_, segments := scrub.CountVerified(log)
	sums.segments += float64(segments)
	s.add(partitionSegments, float64(segments), labels...)
	s.add(partitionStart, float64(log.StartOffset()), labels...)
	s.add(partitionEnd, float64(log.EndOffset()), labels...)

	hw := p.HighWatermark()
	stableLag := float64(hw - log.LastStableOffset(hw))
	sums.maxStableLag = max(sums.maxStableLag, stableLag)
	s.add(stableOffsetLag, stableLag, labels...)

	producers, txnWrittenMs := log.CountProducers()
	sums.producers += float64(producers)
	sums.late += oneIf(txnWrittenMs > 0 && n.Clock().Sub(time.UnixMilli(txnWrittenMs)) > n.MaxTxnTimeout+lateTxnGrace)
}

var (
	partitionCount = ofLogs.gauge("tidemark_partitions",
		"Partitions on this broker. Kafka: PartitionCount.")
	wakeUps = ofRequests.counter("tidemark_parked_wakeups_total",
		"Times that a request that waits for records or replicas was checked again.")
)

// WatchReplicas supplies the partition and wakeup counts, which are 0 until it is called.
func (m *Metrics) WatchReplicas(replicas *replica.Manager) { m.replicas.Store(replicas) }

func (m *Metrics) readReplicas(s *samples) {
	var partitions, checks int64
	if r := m.replicas.Load(); r != nil {
		partitions, checks = int64(len(r.Partitions())), r.WakeUps()
	}
	s.addInt(partitionCount, partitions)
	s.addInt(wakeUps, checks)
}
