package cluster

import (
	"slices"
	"time"
)

// PartialFaults leave a simulated node or its data partly working. The cluster has to notice them and recover without
// an operator.
var PartialFaults = []Fault{
	{Name: "flip bits", applies: (*Node).isBroker, runningLeader: otherBroker,
		begin: func(s *injection) { s.corruptReplicas(flipBit, s.node) }},
	{Name: "flip bits on two", runningLeader: otherBroker, applies: (*Node).isBroker,
		begin: func(s *injection) { s.corruptReplicas(flipBit, s.node, s.node.next()) }},
	{Name: "one intact copy", runningLeader: otherBroker, applies: (*Node).isBroker, begin: (*injection).corruptTwoCopies},
	{Name: "fail reads", applies: (*Node).isBroker, runningLeader: otherBroker,
		begin: func(s *injection) { s.corruptReplicas(failReads, s.node) }},
	{Name: "flip a metadata bit", applies: canLoseDisk, runningLeader: otherBroker,
		begin: func(s *injection) { s.corruptMetadata(flipBit) }},
	{Name: "fail metadata reads", applies: canLoseDisk, runningLeader: otherBroker,
		begin: func(s *injection) { s.corruptMetadata(failReads) }},
	{Name: "fail syncs", runningLeader: otherBroker, begin: (*injection).failSyncs},
	{Name: "hung disk", runningLeader: targetBroker, survivable: true,
		begin: func(s *injection) { s.impair().HangDisk() }},
	{Name: "slow disk", survivable: true, runningLeader: targetBroker,
		begin: func(s *injection) { s.impair().SlowDisk(2 * time.Second) }},
	{Name: "full disk", survivable: true, applies: (*Node).isBroker, runningLeader: targetBroker,
		begin: func(s *injection) { s.impair().FillDisk() }},
	{Name: "slow disks on all", runningLeader: targetBroker, takesMajority: true, begin: func(s *injection) {
		for _, n := range s.Cluster.Nodes() {
			n.SlowDisk(time.Duration(s.rng.Int64N(int64(2 * time.Second))))
		}
	}},
	{Name: "clock ahead", runningLeader: targetBroker, begin: (*injection).advanceClock},
	// A leader rejects records that are more than an hour ahead of its clock, as in Kafka.
	{Name: "clock behind", runningLeader: targetBroker,
		begin: func(s *injection) { s.node.SetClockOffset(-50 * time.Minute) }},
	{Name: "one-way partition", survivable: true, runningLeader: targetBroker,
		begin: func(s *injection) { s.Cluster.BlockIncoming(s.impair()) }},
	{Name: "silence", runningLeader: otherBroker, survivable: true, begin: func(s *injection) { s.impair().Silence() }},
	powerLossWithLateNode,
}

// impair returns the target once it leads a partition, if it has any, and other replicas can take over from it. Until
// the fault ends, the test does not rely on the target's view of the cluster.
func (s *injection) impair() *Node {
	s.awaitReplicas()
	c := s.Cluster
	if !slices.ContainsFunc(c.Partitions(s.t, s.Topic), func(p Partition) bool { return p.Leader == s.node.ID }) {
		c.MakeLeader(s.t, s.Topic, s.node)
	}
	s.startRequests()
	s.node.impaired = true
	return s.node
}

// failSyncs takes the log directory offline, so the node may exit. What it could not sync may be lost afterwards.
func (s *injection) failSyncs() {
	s.impair().FailSyncs()
	s.node.signalled = true
	s.end = func() { s.node.PowerOff(s.t, s.rng) }
}

// advanceClock moves the target's clock beyond the retention time, and lets it lead once the clock is right again.
// Meanwhile it does not lead topics with transactions: a marker from the future would keep their segments from rolling
// and expiring, as in Kafka.
func (s *injection) advanceClock() {
	c, t := s.Cluster, s.t
	s.awaitReplicas()
	for _, w := range s.workloads() {
		assignment := c.assignment(t, w.Topic)
		for _, replicas := range assignment {
			if replicas[0] == s.node.ID {
				slices.Reverse(replicas)
			}
		}
		c.MoveReplicas(t, w.Topic, assignment...)
		c.ElectPreferred(t, w.Topic)
	}
	c.compactsUnevenly, c.clockWasAhead = true, true
	s.node.SetClockOffset(8 * 24 * time.Hour)
	c.recordMetadata(t) // a controller can now expire its metadata log, which may be the only copy
	s.after = func() {
		for _, w := range s.workloads() {
			c.MakeLeader(t, w.Topic, s.node)
		}
	}
}
