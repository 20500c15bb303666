package monitor

import "strconv"

var (
	partitionsLed = ofReplication.gauge("tidemark_partitions_led",
		"Partitions that this broker leads. Kafka: LeaderCount.")
	partitionsLeaderless = ofReplication.gauge("tidemark_partitions_leaderless",
		"Partitions on this broker that have no leader. Kafka: OfflinePartitionsCount, on the controller.")
	underReplicated = ofReplication.gauge("tidemark_partitions_under_replicated",
		"Partitions that this broker leads and that have a replica out of sync. Kafka: "+
			"UnderReplicatedPartitions.")
	underMinISR = ofReplication.gauge("tidemark_partitions_under_min_isr",
		"Partitions that this broker leads and that have fewer in-sync replicas than min.insync.replicas. "+
			"Kafka: UnderMinIsrPartitionCount.")
	partitionUnderReplicated = ofReplication.gauge("tidemark_partition_under_replicated",
		"1 for each under-replicated partition that this broker leads. Kafka: UnderReplicated.", "topic", "partition")
	partitionUnderMinISR = ofReplication.gauge("tidemark_partition_under_min_isr",
		"1 for each partition below min.insync.replicas that this broker leads. Kafka: UnderMinIsr.", "topic", "partition")
	atMinISR = ofReplication.gauge("tidemark_partitions_at_min_isr",
		"Partitions that this broker leads and that have no in-sync replica to spare. Kafka: "+
			"AtMinIsrPartitionCount.")
	partitionsStalled = ofReplication.gauge("tidemark_partitions_stalled",
		"Partitions that this broker follows and whose last fetch or append failed. Kafka: "+
			"FailedPartitionsCount.")
	fetchLag = ofReplication.gauge("tidemark_partition_fetch_lag",
		"Offsets by which a follower is behind the high watermark in its last fetch response. Kafka: ConsumerLag of "+
			"FetcherLagMetrics.", "topic", "partition")
	maxFetchLag = ofReplication.gauge("tidemark_max_fetch_lag",
		"Largest fetch lag of any followed partition. Kafka: MaxLag.")

	replicatedIn = ofReplication.counter("tidemark_replication_bytes_in_total",
		"Bytes fetched from leaders. Kafka: ReplicationBytesInPerSec.")
	replicatedOut = ofReplication.counter("tidemark_replication_bytes_out_total",
		"Bytes sent to followers. Kafka: ReplicationBytesOutPerSec.")
	isrExpands = ofReplication.counter("tidemark_isr_expands_total",
		"Times that this broker added a follower to the ISR. Kafka: IsrExpandsPerSec.")
	isrShrinks = ofReplication.counter("tidemark_isr_shrinks_total",
		"Times that this broker removed lagging followers from the ISR. Kafka: IsrShrinksPerSec.")
	isrFailures = ofReplication.counter("tidemark_failed_isr_changes_total",
		"ISR changes that the controller rejected or did not respond to. Kafka: FailedIsrUpdatesPerSec.")
	truncations = ofReplication.counter("tidemark_truncations_total",
		"Times that a follower removed records that its leader does not have.")
	backfills = ofReplication.counter("tidemark_replica_backfills_total",
		"Times that a follower fetched records again that were missing at the start or in the middle of its log.")
	uncleanTruncations = ofReplication.counter("tidemark_unclean_truncations_total",
		"Truncations below the high watermark; their records are kept in cut-* files.")
	segmentsRepaired = ofReplication.counter("tidemark_segments_repaired_total",
		"Corrupt segments that were restored from other replicas.")
	partitionsUnrepaired = ofReplication.gauge("tidemark_partitions_unrepaired",
		"Corrupt replicas on this broker whose repair keeps failing, usually because no intact copy is reachable.")
)

func (n *Node) readReplication(totals, partitions, outOfSync *samples) {
	var leads, leaderless, under, underMin, atMin, stalled, unrepaired, maxLag float64
	for _, p := range n.Replicas.Partitions() {
		h := p.Health()
		leads += oneIf(h.Leads)
		leaderless += oneIf(h.Leaderless)
		under += oneIf(h.UnderReplicated)
		underMin += oneIf(h.UnderMinISR)
		atMin += oneIf(h.AtMinISR)
		stalled += oneIf(h.Stalled)
		unrepaired += oneIf(p.Unrepaired())
		if h.UnderReplicated {
			outOfSync.add(partitionUnderReplicated, 1, p.Topic, strconv.Itoa(int(p.ID)))
		}
		if h.UnderMinISR {
			outOfSync.add(partitionUnderMinISR, 1, p.Topic, strconv.Itoa(int(p.ID)))
		}
		if h.Follows {
			maxLag = max(maxLag, float64(h.Lag))
			partitions.add(fetchLag, float64(h.Lag), p.Topic, strconv.Itoa(int(p.ID)))
		}
	}
	totals.add(partitionsLed, leads)
	totals.add(partitionsLeaderless, leaderless)
	totals.add(underReplicated, under)
	totals.add(underMinISR, underMin)
	totals.add(atMinISR, atMin)
	totals.add(partitionsStalled, stalled)
	totals.add(maxFetchLag, maxLag)

	c := &n.Replicas.Replication
	totals.addInt(replicatedIn, c.BytesIn.Load())
	totals.addInt(replicatedOut, c.BytesOut.Load())
	totals.addInt(isrExpands, c.ISRExpands.Load())
	totals.addInt(isrShrinks, c.ISRShrinks.Load())
	totals.addInt(isrFailures, c.FailedISRChanges.Load())
	totals.addInt(truncations, c.Truncations.Load())
	totals.addInt(backfills, c.Backfills.Load())
	totals.addInt(uncleanTruncations, c.UncleanTruncations.Load())
	totals.addInt(segmentsRepaired, c.Repairs.Load())
	totals.add(partitionsUnrepaired, unrepaired)
}
