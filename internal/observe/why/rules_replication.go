package why

import (
	"fmt"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// These rules find partitions that lack a leader or replicas.

// offlinePartitions reports the partitions that have no usable leader or log. They come from three sources: missing
// directories on disk, logs that a running broker cannot use, and the metadata. Each loop sets listed, so that a
// partition which a finding about its broker or disk covers is listed only as a detail.
func offlinePartitions(cs *clusterState, add func(*Finding)) {
	var listed listing
	report := func(u unavailablePartition, more ...adviceStep) {
		add(newFinding(Error, "Partition %s-%d is offline because %s.", u.topic, u.partition, u.reason).
			advise("%s", u.advice).recommend(more...).forPartition(u.topic, u.partition).listed(listed))
	}
	for _, u := range cs.offline {
		report(u)
	}
	for _, n := range cs.nodes {
		listed = detailIf(n.hasFailedDisk())
		for _, p := range n.Unusable {
			if !n.hasFailedDisk() || cs.offsets(p.Topic, p.Partition) == nil { // otherwise another replica leads it
				report(unavailablePartition{p.Topic, p.Partition, fmt.Sprintf("broker %d cannot use its log (%s)", n.ID, p.Offline),
					"Repair or mount the disk, free space on it, or put missing files back; the broker's log shows the error."})
			}
		}
	}
	recoveries := cs.waitingRecoveries()
	for _, p := range cs.unhealthy {
		listed = detailIf(p.attributed)
		switch leader := cs.byID[p.state.Leader]; {
		case p.state.Leader == metadata.NoLeader && recoveries[p.TopicPartition] != nil:
			add(cs.recoveryWaits(recoveries[p.TopicPartition], len(recoveries) > 1))
		case !p.offline:
		case p.state.Leader == metadata.NoLeader && allLogsLost(p.state):
			report(unavailablePartition{p.Topic, p.Partition,
				"every replica has lost records, and none can be elected",
				"Stop the broker with the most complete log, and restore its missing segments from another replica or a " +
					"backup. Start it once with --accept-lost-logs, which gives up any records that it still lacks. Then run " +
					"tidemark why again."})
		case p.state.Leader == metadata.NoLeader && !cs.hasRunningReplica(p):
			report(unavailablePartition{p.Topic, p.Partition,
				fmt.Sprintf("none of its replicas on the brokers %v is in service", p.state.Replicas),
				"Start a broker that has a replica, preferably the one that was last in sync. " + strandedAdvice})
		case p.state.Leader == metadata.NoLeader:
			report(unavailablePartition{p.Topic, p.Partition,
				fmt.Sprintf("none of its replicas on the brokers %v can lead", p.state.Replicas),
				"Start the broker that was last in sync and check its log directories."},
				suggest("If it is permanently lost, elect another replica, which loses the records that it has not replicated:",
					cs.toolCommand("kafka-leader-election").Add("--election-type unclean").Flag("--topic", p.Topic).
						Flag("--partition", p.Partition)))
		case leader != nil && cs.mayBeAlive(leader):
			add(newFinding(Warning, "Partition %s may be offline: its leader, broker %d, does not respond to node %d.",
				p.TopicPartition, leader.ID, cs.survey.Self).
				advise("If that broker is down, the controller soon elects another leader.").forPartition(p.Topic, p.Partition).
				listed(listed))
		default:
			report(unavailablePartition{p.Topic, p.Partition,
				fmt.Sprintf("its leader, broker %d, is out of service", p.state.Leader),
				"Start that broker; tidemark why --about cluster shows its state."})
		}
	}
}

func allLogsLost(p *metadata.Partition) bool {
	return !slices.ContainsFunc(p.Replicas, func(id int32) bool {
		directory, _ := p.Directory(id)
		return directory != kafka.DirLost
	})
}

// lacksReplicas reports whether the ISR is too small for the high watermark to advance.
func (p *partition) lacksReplicas() bool {
	s := p.state
	return s != nil && s.Leader != metadata.NoLeader && len(s.ISR) < min(int(p.config.MinInsyncReplicas), len(s.Replicas))
}

// lowerMinimumAdvice suggests a min.insync.replicas that all partitions of a topic meet, and that is at most limit.
// Any change clears the topic's eligible leader replicas, which an offline partition needs for a clean election.
func (cs *clusterState) lowerMinimumAdvice(intro, name string, limit int) adviceStep {
	if topic := cs.image.Topic(name); topic != nil {
		for _, state := range topic.Partitions() {
			if state.Leader == metadata.NoLeader {
				return say("Do not change min.insync.replicas of " + name + " while one of its partitions is offline: the " +
					"controller would forget which replicas it can elect safely.")
			}
			limit = min(limit, len(state.ISR))
		}
	}
	if limit <= 1 {
		intro += ". With a minimum of 1, one failed broker can lose acknowledged records"
	}
	return suggest(intro+":", cs.setTopicConfigs(name, fmt.Sprint("min.insync.replicas=", max(limit, 1))))
}

func tooFewReplicas(cs *clusterState, add func(*Finding)) {
	lowering := map[string]adviceStep{} // by topic
	report := func(tp kafka.TopicPartition, state *metadata.Partition, minInSync int, l listing) {
		effect := "Consumers of %s see no new records"
		if tp.Topic == kafka.OffsetsTopic {
			effect = "The groups in %s cannot commit or rebalance"
		}
		advice := "Start the other brokers or find out why they lag; until then, writes with acks=all fail too."
		if len(state.ISR) >= len(state.Replicas)-len(state.AddingReplicas) {
			advice = "The replicas that a reassignment is adding count toward the minimum, so writes with acks=all fail " +
				"until they have caught up. " + cancelAdvice
		}
		if _, known := lowering[tp.Topic]; !known {
			lowering[tp.Topic] = cs.lowerMinimumAdvice("To accept writes with less redundancy in the meantime, lower the "+
				"minimum, and restore it later", tp.Topic, len(state.ISR))
		}
		add(newFinding(Error, effect+" because only the brokers %v of %v are in sync, and min.insync.replicas is %d.",
			tp, state.ISR, state.Replicas, minInSync).
			advise("%s", advice).recommend(lowering[tp.Topic]).forPartition(tp.Topic, tp.Partition).listed(l))
	}
	for _, p := range cs.unhealthy {
		if p.belowMin() {
			report(p.TopicPartition, p.state, p.minInSync, detailIf(p.attributed))
		}
	}
	for _, p := range cs.partitions {
		if cs.survey == nil && p.lacksReplicas() {
			report(p.TopicPartition, p.state, int(p.config.MinInsyncReplicas), always)
		}
	}
}

const followerAdvice = "If this persists, check its log, its disk, its network, the leaders' advertised.listeners"

func writesWait(cs *clusterState, n *node) *Finding {
	if len(n.awaited) == 0 {
		return nil
	}
	return newFinding(Error, "Broker %d has been behind its leaders for %s.%s", n.ID, numFmt.Span(n.awaitedMs),
		cs.consequences(&impact{waiting: n.awaited})).
		advise(followerAdvice + " and replica.lag.time.max.ms, after which it leaves the ISR.").forPartitions(n.awaited)
}

// replicationBacklog estimates the bytes that a follower still has to replicate, and the partitions' growth in bytes
// per second.
func replicationBacklog(follower int32, all []*partitionState) (bytes int64, growth float64) {
	for _, p := range all {
		if p.led == nil || p.led.End <= p.led.Start+p.led.RemoteOffsets {
			continue
		}
		start := p.led.Start + p.led.RemoteOffsets // a follower does not replicate remote-only records
		perOffset := float64(p.led.Bytes) / float64(p.led.End-start)
		growth += p.led.Rate * perOffset
		for _, s := range p.led.Stragglers {
			if s.ID == follower {
				bytes += int64(float64(max(p.led.End-max(s.End, start), 0)) * perOffset)
			}
		}
	}
	return bytes, growth
}

func underReplicated(cs *clusterState, n *node) *Finding {
	if len(n.behind) == 0 {
		return nil
	}
	var i impact
	for _, p := range n.behind {
		if p.belowMin() {
			i.belowMin = append(i.belowMin, p)
		} else {
			i.underReplicated = append(i.underReplicated, p)
		}
	}
	amount := ""
	bytes, growth := replicationBacklog(n.ID, n.behind)
	if bytes > 0 {
		amount = ", with about " + size(bytes) + " to copy"
	}
	if slices.ContainsFunc(n.behind, n.hasLostLog) {
		amount = " because it has lost records, which it is fetching again" + amount
	}
	finding := newFinding(errorIf(i.stopsClients()), "Broker %d is running, but is out of sync%s.%s",
		n.ID, amount, cs.consequences(&i)).forPartitions(n.behind)
	if n.Standby {
		return finding.advise("A standby never joins the ISR. Restart it as a regular broker, or move these replicas away.")
	}
	if t := cs.throttlesOf(n.ID, n.behind); len(t) > 0 {
		return finding.recommend(cs.throttleAdvice(t, bytes, growth)...).
			recommend(say("A throttle of kafka-reassign-partitions stays until you run that command again with --verify."))
	}
	return finding.advise(
		"After a restart, wait until it has caught up, and do not stop another broker. " + followerAdvice +
			" and num.replica.fetchers.")
}
