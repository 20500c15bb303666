package controller

import (
	"slices"

	"tidemark/internal/base/lists"
	"tidemark/internal/kafka/metadata"
)

// The eligible leader replicas (ELR) of a partition are outside its ISR, but are known to have every committed record
// (KIP-966). One of them can be elected cleanly when the ISR is empty.

const elrFeature = metadata.ELRVersionFeature

func (d *decider) elrEnabled() bool { return d.Image.FeatureLevel(elrFeature) >= 1 }

// computeELR determines the new eligible leader replicas. The high watermark does not advance while the ISR is below
// min.insync.replicas. So if the new ISR is that small, the brokers that leave it keep all committed records, unless
// they have an unclean shutdown.
//
// For example, with min.insync.replicas=2, the ISR shrinks from [1 2 3] to [1 2] and then to [1]. Broker 2 enters the
// ELR. Broker 3 does not, because records may have been committed without it.
func (c *partitionChange) computeELR() {
	if len(c.isr) >= c.d.minISR(c.topic) {
		c.elr = nil
		return
	}
	all := union(c.elr, c.partition.ISR)
	c.elr = lists.Without(lists.Without(all, c.isr), c.uncleanlyStopped)
}

// setELR writes the ELR to the record.
func (c *partitionChange) setELR() {
	if c.electedUncleanly || !c.d.elrEnabled() {
		c.elr = nil
	}
	if !slices.Equal(c.elr, c.partition.ELR) {
		c.record.EligibleLeaderReplicas = notNil(c.elr)
	}
}

// setLastKnownLeader records the previous leader when a partition loses its leader, and clears it after an election.
//
// As in Kafka, LastKnownELR holds only that leader, which leaderWithoutLogs relies on.
func (c *partitionChange) setLastKnownLeader() {
	p := c.partition
	r := c.record
	switch {
	case r.Leader == metadata.NoLeader && len(p.LastKnownELR) == 0:
		r.LastKnownELR = []int32{p.Leader}
	case r.Leader >= 0 && len(p.LastKnownELR) > 0:
		r.LastKnownELR = []int32{}
	}
}

// setLastKnownELR records the replicas that left the ISR or the ELR only because of an unclean shutdown. They received
// every committed record, although they may have lost some, so unclean recovery needs to know them. They stay listed
// until the high watermark can advance without them.
//
// The current or last leader comes first, because a Kafka controller treats a single entry as the last leader.
func (c *partitionChange) setLastKnownELR() {
	p := c.partition
	leader := c.newLeader()
	minISR := min(c.d.minISR(c.topic), len(c.replicas()))
	var known []int32
	if len(p.ISR) < minISR { // the high watermark cannot have advanced, so the earlier entries still hold
		known = slices.Clone(p.LastKnownELR)
	}
	known = append(known, lists.Without(c.uncleanlyStopped, known)...)
	known = slices.DeleteFunc(known, func(id int32) bool { return !slices.Contains(c.replicas(), id) })
	stopped := lists.Without(known, union(c.isr, c.elr))
	switch {
	case leader == metadata.NoLeader && !leaderless(p): // this change takes the leader away
		known = append([]int32{p.Leader}, lists.Without(stopped, []int32{p.Leader})...)
	case leader == metadata.NoLeader: // it was leaderless before, so the order stays
	case c.electedUncleanly, len(c.isr) >= minISR, len(stopped) == 0:
		known = nil
	default:
		known = append([]int32{leader}, stopped...)
	}
	if !slices.Equal(known, p.LastKnownELR) {
		c.record.LastKnownELR = notNil(known)
	}
}

// markUncleanISR takes the place of setLastKnownELR in a cluster without ELR. There, the last member stays in the ISR
// even after an unclean shutdown, and would be elected although it may have lost records. To prevent that, the
// leaderless partition gets the state LeaderRecovering; see hasUncleanISR.
func (c *partitionChange) markUncleanISR() {
	recovering := c.partition.LeaderRecoveryState == metadata.LeaderRecovering
	switch stopped := len(c.uncleanlyStopped) > 0; {
	case c.newLeader() != metadata.NoLeader:
	case stopped && !recovering:
		c.record.LeaderRecoveryState = metadata.LeaderRecovering
	case !stopped && recovering && !leaderless(c.partition): // left over from an earlier election
		c.record.LeaderRecoveryState = metadata.LeaderRecovered
	}
}

// hasUncleanISR reports whether markUncleanISR has marked the partition.
func (c *partitionChange) hasUncleanISR() bool {
	p := c.partition
	return leaderless(p) && len(p.ISR) > 0 && p.LeaderRecoveryState == metadata.LeaderRecovering && c.d.comparesLogs(p)
}
