package controller

import (
	"slices"

	"tidemark/internal/base/lists"
	"tidemark/internal/kafka/metadata"
)

// electionKind selects the candidates for leader, and their order.
type electionKind uint8

const (
	asConfigured   electionKind = iota // electUnclean if unclean.leader.election.enable is set, else electClean
	electPreferred                     // the first of the replicas, else one in sync
	electClean                         // the current leader, else a replica in sync
	electUnclean                       // like electClean, else any replica
)

// eligible reports whether a broker can be elected cleanly. It must be in the new ISR, or in the ELR if that ISR is
// empty.
func (c *partitionChange) eligible(broker int32) bool {
	in := slices.Contains(c.isr, broker) || len(c.isr) == 0 && slices.Contains(c.elr, broker)
	return in && c.isAvailable(broker) && !c.hasUncleanISR()
}

// isAvailable reports whether a broker may lead and has its log directory online.
func (c *partitionChange) isAvailable(broker int32) bool {
	if !c.acceptable(broker) {
		return false
	}
	b := c.d.Image.Broker(broker)
	dir, ok := c.partition.Directory(broker)
	return ok && b != nil && (b.CanServe(dir) || slices.Contains(c.d.returnedDirs, dir))
}

// cleanLeader returns the best eligible broker, or NoLeader.
func (c *partitionChange) cleanLeader() int32 {
	replicas := c.replicas()
	if c.election == electPreferred && len(replicas) > 0 && c.eligible(replicas[0]) {
		return replicas[0]
	}
	if last := c.lastLeader(); c.eligible(last) {
		return last
	}
	for _, avoided := range []bool{false, true} { // avoided leaders come last
		for _, b := range replicas {
			if slices.Contains(c.d.AvoidedLeaders, b) == avoided && c.eligible(b) {
				return b
			}
		}
	}
	return metadata.NoLeader
}

// chooseLeader returns the new leader, or NoLeader if no replica qualifies, and whether the election is unclean.
func (c *partitionChange) chooseLeader() (broker int32, unclean bool) {
	clean := c.cleanLeader()
	deferred := c.defersToLastLeader(clean)
	switch {
	case clean != metadata.NoLeader && !deferred:
		return clean, false
	case c.bestLog != nil:
		return *c.bestLog, !deferred
	case c.d.comparesLogs(c.partition): // the partition waits for RecoverPartitions
		return metadata.NoLeader, false
	}
	return c.leaderWithoutLogs()
}

// leaderWithoutLogs is Kafka's unclean election, for a partition with a single replica or with one on a Kafka broker.
func (c *partitionChange) leaderWithoutLogs() (broker int32, unclean bool) {
	if c.d.elrEnabled() && len(c.isr) == 0 && len(c.elr) == 0 && len(c.partition.LastKnownELR) > 0 {
		if last := c.partition.LastKnownELR[0]; c.isAvailable(last) {
			return last, true
		}
	}
	if c.election == electUnclean || c.election == asConfigured && c.d.uncleanElectionEnabled(c.topic) {
		for _, b := range c.replicas() {
			if c.isAvailable(b) {
				return b, true
			}
		}
	}
	return metadata.NoLeader, false
}

// elect writes the new leader to the record, if it changes. A leader from outside the ISR, or from an unclean election,
// becomes the only member of the ISR.
func (c *partitionChange) elect() {
	leader, unclean := c.chooseLeader()
	if leader == c.partition.Leader {
		return
	}
	if leader != metadata.NoLeader && !slices.Contains(c.isr, leader) {
		c.isr = []int32{leader}
		c.elr = lists.Without(c.elr, c.isr)
	}
	c.record.Leader = leader
	c.electedUncleanly = unclean
	if unclean {
		c.record.ISR = []int32{leader}
		if c.partition.LeaderRecoveryState != metadata.LeaderRecovering {
			c.record.LeaderRecoveryState = metadata.LeaderRecovering
		}
	}
}
