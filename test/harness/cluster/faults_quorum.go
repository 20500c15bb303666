package cluster

import "testing"

// CombinedFaults are for real clusters whose nodes are brokers and controllers at once.
var CombinedFaults = []Fault{KillOne, stopOne, pauseOne, isolateOne, killTwo, partitionFromLeaders,
	partitionFromFollowers, LoseFiles,
	{Name: "kill all", takesMajority: true, begin: func(s *injection) { s.Cluster.killAll(s.t) }},
	{Name: "block outgoing", runningLeader: otherBroker, survivable: true, begin: func(s *injection) {
		s.Cluster.BlockOutgoing(s.node, s.Cluster.Nodes()...)
	}},
	{Name: "block incoming", runningLeader: otherBroker, survivable: true, begin: func(s *injection) {
		for _, n := range s.Cluster.Nodes() {
			s.Cluster.BlockOutgoing(n, s.node)
		}
	}},
	{Name: "partition from one controller", runningLeader: otherBroker,
		applies: func(n *Node) bool { return !n.isOnlyController() },
		begin: func(s *injection) {
			// The running leader must reach the controller, or it is fenced and loses records, as in Kafka.
			other := pick(s.rng, s.Cluster.Others(s.node, otherBroker(s)))
			s.Cluster.BlockQuorum(s.node, other)
			s.Cluster.BlockQuorum(other, s.node)
		}},
	{Name: "wipe", runningLeader: otherBroker, survivable: true, applies: canLoseDisk, begin: (*injection).wipe},
	{Name: "wipe and kill all", survivable: true, applies: canLoseDisk, begin: func(s *injection) {
		s.wipe()
		await := s.after
		s.after = func() { // the node may still be replicating
			s.Cluster.killAll(s.t)
			s.Cluster.EndFaults(s.t)
			await()
		}
	}},
}

// killAll pauses the nodes first, so that none can react to the end of another.
func (c *Cluster) killAll(t testing.TB) {
	t.Helper()
	for _, n := range c.Nodes() {
		n.Pause(t)
	}
	for _, n := range c.Nodes() {
		n.Kill(t)
	}
}

// wipe replaces the disk of a node once the other nodes have all of its data.
func (s *injection) wipe() {
	await := func() {
		s.awaitReplicas()
		s.Cluster.AwaitVoters(s.t)
	}
	await()
	s.startRequests()
	s.node.Kill(s.t)
	s.node.Wipe(s.t)
	s.after = func() {
		await()
		s.awaitBucketCheck()
	}
}

func (n *Node) isOnlyController() bool { return len(n.Cluster.Others(n)) == 0 }

func canLoseDisk(n *Node) bool { return !n.isOnlyController() }
