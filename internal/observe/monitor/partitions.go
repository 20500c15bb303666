package monitor

import (
	"strconv"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
)

// lateTxnGrace is the time that a coordinator gets to abort a transaction after the longest possible time-out.
//
// Kafka: ProducerStateManager.LATE_TRANSACTION_BUFFER_MS.
const lateTxnGrace = 5 * time.Minute

// logSums adds up the logs of all partitions.
type logSums struct {
	bytes, segments, producers, late, offline float64
	maxStableLag                              float64
	topicBytes                                map[string]float64
}

func (n *Node) collectPartitions(totals, topics, partitions *Page) {
	sums := logSums{topicBytes: map[string]float64{}}
	for _, p := range n.Replicas.Partitions() {
		if log, err := p.Log(); err == nil && log != nil {
			n.collectLog(partitions, p, log, &sums)
		} else {
			sums.offline++
		}
	}
	for topic, size := range sums.topicBytes {
		topics.Add("tidemark_topic_size_bytes", size, topic)
	}
	totals.Add("tidemark_log_size_bytes", sums.bytes)
	totals.Add("tidemark_segments", sums.segments)
	totals.Add("tidemark_producer_ids", sums.producers)
	totals.Add("tidemark_partitions_offline", sums.offline)
	totals.Add("tidemark_partitions_with_late_transactions", sums.late)
	totals.Add("tidemark_max_last_stable_offset_lag", sums.maxStableLag)
}

func (n *Node) collectLog(page *Page, p *replica.Partition, log *commitlog.Log, sums *logSums) {
	labels := []string{p.Topic, strconv.Itoa(int(p.ID))}
	if size, err := log.SizeBytes(); err == nil {
		sums.bytes += float64(size)
		sums.topicBytes[p.Topic] += float64(size)
		page.Add("tidemark_partition_size_bytes", float64(size), labels...)
		if limit := log.Config().RetentionBytes; limit > 0 {
			page.Add("tidemark_partition_retention_size_ratio", float64(size)/float64(limit), labels...)
		}
	}
	_, segments := log.Proven()
	sums.segments += float64(segments)
	page.Add("tidemark_partition_segments", float64(segments), labels...)
	page.Add("tidemark_partition_start_offset", float64(log.StartOffset()), labels...)
	page.Add("tidemark_partition_end_offset", float64(log.EndOffset()), labels...)

	hw := p.HighWatermark()
	stableLag := float64(hw - log.LastStableOffset(hw))
	sums.maxStableLag = max(sums.maxStableLag, stableLag)
	page.Add("tidemark_partition_last_stable_offset_lag", stableLag, labels...)

	producers, txnWrittenMs := log.CountProducers()
	sums.producers += float64(producers)
	sums.late += oneIf(txnWrittenMs > 0 && n.Clock().Sub(time.UnixMilli(txnWrittenMs)) > n.MaxTxnTimeout+lateTxnGrace)
}
