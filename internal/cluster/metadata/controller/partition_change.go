package controller

import (
	"slices"

	"tidemark/internal/base/lists"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// partitionChange builds the record that gives a partition a new ISR. If the current leader cannot stay, it
// elects another.
type partitionChange struct {
	d         *decider
	topic     *metadata.Topic
	id        int32
	partition *metadata.Partition
	// acceptable reports whether a broker may become leader.
	acceptable func(broker int32) bool
	// isr is the new ISR.
	isr []int32
	// directories, if not nil, holds the replicas' new directories.
	directories []kafka.UUID
	// uncleanlyStopped are brokers that may have lost records.
	uncleanlyStopped []int32
	election         electionKind
	// assignment, if not nil, holds the new replicas.
	assignment *assignment
	// recovered means that the leader has recovered from an unclean election.
	recovered bool
	// bestLog, if not nil, is the replica that wins if the election would otherwise wait for the replicas' logs.
	bestLog *int32

	electedUncleanly bool
	elr              []int32                         // the new eligible leader replicas
	record           *metadata.PartitionChangeRecord // the record being built; its nil lists mean no change
}

// newElection returns a change that proposes no new ISR, and can elect any active broker.
func (d *decider) newElection(t *metadata.Topic, id int32, p *metadata.Partition) partitionChange {
	return partitionChange{d: d, topic: t, id: id, partition: p, acceptable: d.isActive, isr: p.ISR, elr: p.ELR}
}

// change adds the record for c and returns it. It returns nil if nothing changes.
//
// The order of the steps matters. Completing a reassignment can shrink the ISR, the ELR depends on that ISR, and the
// election chooses from both.
func (d *decider) change(c partitionChange) *metadata.PartitionChangeRecord {
	c.d = d
	c.record = metadata.NewPartitionChange(c.topic.ID, c.id)
	c.elr = c.partition.ELR
	if p := c.partition; c.assignment == nil && reassigning(p) { // any change may complete the reassignment
		c.assignment = &assignment{replicas: p.Replicas, removing: p.RemovingReplicas, adding: p.AddingReplicas}
	}
	if c.assignment != nil {
		c.completeAssignment()
	}
	if d.elrEnabled() {
		c.computeELR()
	}
	c.elect()
	if c.assignment != nil {
		c.bumpEpochOnRemoval()
	}
	c.setELR()
	// An unclean election has already set the record's ISR. Without ELR, an ISR never becomes empty: its last member
	// stays, so that it can be elected when it returns.
	if c.record.ISR == nil && (len(c.isr) > 0 || d.elrEnabled()) && !slices.Equal(c.isr, c.partition.ISR) {
		c.record.ISR = notNil(c.isr)
	}
	c.bumpEpochOnShrink()
	switch compares := d.comparesLogs(c.partition); {
	case compares && d.elrEnabled():
		c.setLastKnownELR()
	case compares:
		c.markUncleanISR()
	case d.elrEnabled():
		c.setLastKnownLeader()
	}
	if c.directories != nil && !slices.Equal(c.directories, c.partition.Directories) {
		c.record.Directories = c.directories
	}
	if c.assignment != nil {
		c.setAssignment()
	}
	if c.recovered {
		c.record.LeaderRecoveryState = metadata.LeaderRecovered
	}
	if c.record.IsNoOp() {
		return nil
	}
	d.add(metadata.PartitionVersion(d.level), c.record)
	return c.record
}

// bumpEpochOnShrink raises the leader epoch when the ISR shrinks, in
// clusters whose brokers rely on it.
//
// Kafka does this at metadata versions below 3.6-IV0; see KAFKA-15021.
func (c *partitionChange) bumpEpochOnShrink() {
	const level36IV0 = 12
	if c.d.level >= level36IV0 || c.record.Leader != metadata.NoLeaderChange || c.record.ISR == nil {
		return
	}
	if len(lists.Without(c.partition.ISR, c.record.ISR)) > 0 {
		c.record.Leader = c.partition.Leader // setting a leader raises the epoch, even if it is the same one
	}
}

// newLeader returns the leader after the change.
func (c *partitionChange) newLeader() int32 {
	if c.record.Leader == metadata.NoLeaderChange {
		return c.partition.Leader
	}
	return c.record.Leader
}
