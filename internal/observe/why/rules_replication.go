package why

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// These rules find partitions that lack a leader or replicas.

func offlinePartitions(cs *clusterState, add func(*Finding)) {
	report := func(u unavailablePartition, more ...adviceStep) {
		add(newFinding(Error, "Partition %s-%d is offline because %s.", u.topic, u.partition, u.reason).
			advise("%s", u.advice).recommend(more...).forPartition(u.topic, u.partition))
	}
	for _, u := range cs.offline {
		report(u)
	}
	recoveries := cs.waitingRecoveries()
	for _, p := range cs.unhealthy {
		switch leader := cs.byID[p.state.Leader]; {
		case p.state.Leader == metadata.NoLeader && recoveries[p.TopicPartition] != nil:
			add(cs.recoveryWaits(recoveries[p.TopicPartition], len(recoveries) > 1))
		case !p.offline || p.attributed && cs.q.summarizesByBroker():
		case p.state.Leader == metadata.NoLeader && allLogsLost(p.state):
			report(unavailablePartition{p.Topic, p.Partition,
				"every replica has lost records, and none can be elected",
				"Stop the broker with the most complete log, and restore its missing segments from another replica or a " +
					"backup. Start it once with --accept-lost-logs, which gives up any records that it still lacks. Then run " +
					"tidemark why again."})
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
				advise("If that broker is down, the controller soon elects another leader.").forPartition(p.Topic, p.Partition))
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

func tooFewReplicas(cs *clusterState, add func(*Finding)) {
	report := func(tp kafka.TopicPartition, state *metadata.Partition, minInSync int) {
		effect := "Consumers of %s see no new records"
		if tp.Topic == kafka.OffsetsTopic {
			effect = "The groups in %s cannot commit or rebalance"
		}
		add(newFinding(Error, effect+" because only the brokers %v of %v are in sync, and min.insync.replicas is %d.",
			tp, state.ISR, state.Replicas, minInSync).
			advise("Start the other brokers or find out why they lag; until then, writes with acks=all fail too.").
			forPartition(tp.Topic, tp.Partition))
	}
	for _, p := range cs.unhealthy {
		if p.belowMin() && (!p.attributed || !cs.q.summarizesByBroker()) {
			report(p.TopicPartition, p.state, p.minInSync)
		}
	}
	for _, p := range cs.partitions {
		if cs.survey == nil && p.lacksReplicas() {
			report(p.TopicPartition, p.state, int(p.config.MinInsyncReplicas))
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
		advise(followerAdvice + " and replica.lag.time.max.ms, after which it leaves the ISR.")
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

// throttle returns the lowest replication throttle that applies to the partitions, and where it is set. key is empty if
// there is none.
func (cs *clusterState) throttle(follower int32, all []*partitionState) (key string, broker int32, rate int64) {
	consider := func(side, topic string, id int32) {
		prefix := side + ".replication.throttled."
		if list, _ := cs.image.Config(metadata.TopicConfigs(topic)).Get(prefix + "replicas"); list == "" {
			return
		}
		own := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(id))}
		text, set := cs.image.Config(own).Get(prefix + "rate")
		if !set {
			text, _ = cs.image.Config(metadata.ClusterConfigs).Get(prefix + "rate")
		}
		if n, err := strconv.ParseInt(config.Trim(text), 10, 64); err == nil && n >= 0 && (key == "" || n < rate) {
			key, broker, rate = prefix+"rate", id, max(n, 1)
		}
	}
	for _, p := range all {
		consider("follower", p.Topic, follower)
		consider("leader", p.Topic, p.state.Leader)
	}
	return key, broker, rate
}

// throttleAdvice suggests twice the present rate, or twice the rate at which the partitions grow.
func (cs *clusterState) throttleAdvice(key string, broker int32, rate int64, growth float64) adviceStep {
	higher := 2 * min(max(rate, int64(growth)), math.MaxInt64/2)
	return suggest(fmt.Sprintf("Raise %s, now %s per second, for example to %s:", key, size(rate), size(higher)),
		cs.toolCommand("kafka-configs").Add("--alter --entity-type brokers").Flag("--entity-name", broker).
			Flag("--add-config", fmt.Sprintf("%s=%d", key, higher)))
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
	one := newFinding(errorIf(i.stopsClients()), "Broker %d is running, but is out of sync%s.%s",
		n.ID, amount, cs.consequences(&i))
	if key, broker, rate := cs.throttle(n.ID, n.behind); key != "" {
		return one.recommend(cs.throttleAdvice(key, broker, rate, growth),
			say("A reassignment keeps its throttle until you run its command again with --verify."))
	}
	return one.advise("After a restart, wait until it has caught up, and do not stop another broker. " + followerAdvice +
		" and num.replica.fetchers.")
}

func slowReassignment(cs *clusterState, n *node) *Finding {
	if len(n.adding) == 0 {
		return nil
	}
	bytes, growth := replicationBacklog(n.ID, n.adding)
	what := fmt.Sprintf("The reassignment of %s to broker %d has about %s left", partitionsOfTopics(n.adding), n.ID,
		size(bytes))
	key, broker, rate := cs.throttle(n.ID, n.adding)
	switch {
	case key == "":
		return newFinding(Note, "%s.", what).advise("If that does not shrink, the log of broker %d says why.", n.ID)
	case growth >= float64(rate):
		return newFinding(Warning, "%s and cannot finish, because producers add %s per second, more than its throttle "+
			"allows.", what, size(int64(growth))).recommend(cs.throttleAdvice(key, broker, rate, growth))
	}
	leftMs := int64(min(float64(bytes)/(float64(rate)-growth)*1000, foreverMs))
	return newFinding(warnIf(leftMs > hourMs), "%s, which takes %s or more under its throttle.", what,
		numFmt.Span(leftMs)).
		recommend(cs.throttleAdvice(key, broker, rate, growth))
}

// topicsWhere returns the selected topics in which some partition satisfies a predicate.
func (cs *clusterState) topicsWhere(has func(*partitionState) bool) (names []string) {
	for topic := range cs.image.Topics() {
		if !cs.selectsTopic(topic.Name) || cs.readOnly {
			continue
		}
		for index, state := range topic.Partitions() {
			p := partitionState{TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: index}, state: state}
			if p.led = cs.survey.Partitions[p.TopicPartition]; has(&p) {
				names = append(names, topic.Name)
				break
			}
		}
	}
	return names
}

// countBrokers counts the active brokers, and all brokers except standbys and fenced ones without replicas.
func (cs *clusterState) countBrokers() (active, all int) {
	for _, n := range cs.nodes {
		if n.Broker != nil && n.Broker.Active() {
			active++
		}
		if n.Broker != nil && !n.Standby && (!n.Broker.Fenced || n.replicas > 0) {
			all++
		}
	}
	return active, all
}

// singleReplicas treats a topic-level min.insync.replicas=1 as a sign that a single replica is intended. Internal
// topics are an exception, because they get that config automatically.
func singleReplicas(cs *clusterState, add func(*Finding)) {
	_, brokers := cs.countBrokers()
	if brokers < 3 {
		return
	}
	names := cs.topicsWhere(func(p *partitionState) bool { return len(p.state.Replicas) == 1 })
	unintended := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		text, _ := cs.image.Config(metadata.TopicConfigs(name)).Get("min.insync.replicas")
		return config.Trim(text) == "1" && coordinated[name].clients == ""
	})
	if len(unintended) > 0 {
		names = unintended
	}
	if len(names) > 0 {
		add(newFinding(warnIf(len(unintended) > 0), "The cluster has %d brokers, but only one replica of %s (%s). While its "+
			"broker is down, such a partition is offline, and a lost disk loses its records.", brokers,
			numFmt.Count(int64(len(names)), "topic"), shortList(names)).
			advise("Add replicas with kafka-reassign-partitions, and set default.replication.factor on the controllers and " +
				"the brokers. If one replica is enough, min.insync.replicas=1 on the topic reduces this finding to a note."))
	}
}

func minInSyncAboveReplicas(cs *clusterState, add func(*Finding)) {
	_, brokers := cs.countBrokers()
	fixable := false
	names := cs.topicsWhere(func(p *partitionState) bool {
		replicas := len(p.state.Replicas)
		above := p.led != nil && p.led.MinInSync > replicas && (replicas > 1 || brokers < 3) // see singleReplicas
		fixable = fixable || above && brokers > replicas
		return above
	})
	if len(names) > 0 {
		add(newFinding(warnIf(fixable), "min.insync.replicas exceeds the replication factor of %s (%s). Writes with "+
			"acks=all reach fewer replicas than configured, and fail as soon as one replica is missing.",
			numFmt.Count(int64(len(names)), "topic"),
			shortList(names)).advise("Add replicas with kafka-reassign-partitions, or set a smaller min.insync.replicas."))
	}
}
