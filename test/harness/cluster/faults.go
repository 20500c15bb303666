package cluster

import (
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/proc"
)

// Fault is something that happens to a node until [Cluster.EndFaults]. To add one, define it and list it in
// [BasicFaults] or [PartialFaults]. It must keep Kafka's guarantees intact: a fault that destroys data first waits
// until other replicas have all of it.
type Fault struct {
	Name string
	// survivable means that all partitions accept records again while the fault lasts.
	survivable    bool
	takesMajority bool             // the quorum may be lost; otherwise metadata stays writable during the fault
	applies       func(*Node) bool // selects the nodes that it can hit; nil selects all
	begin         func(*injection)
	// runningLeader selects a broker that keeps running and reaches the controller, if there is one. It must lose no
	// record that it has acknowledged with acks=1.
	runningLeader func(*injection) *Node
}

// BasicFaults are crashes, network partitions, lost files and an operator's changes. Some apply only to certain nodes
// or clusters.
var BasicFaults = slices.Concat(CombinedFaults, []Fault{partitionFromControllers, longPause, recreateTopic,
	createOnKilled, reassignReplicas, powerLoss, PowerLossOfAll, addBroker, removeBroker, restartWithOtherConfigs})

// Targets returns the nodes that the fault can hit.
func (f Fault) Targets(among []*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(among), func(n *Node) bool { return f.applies != nil && !f.applies(n) })
}

// LeavesLeaderRunning reports whether the fault must lose no record of some leader, even with acks=1.
func (f Fault) LeavesLeaderRunning() bool { return f.runningLeader != nil }

func isGoBroker(n *Node) bool { return n.isBroker() && n.Program == Go }

// next returns the node that follows n among those with its role.
func (n *Node) next() *Node {
	peers := n.Cluster.Controllers
	if n.isBroker() {
		peers = n.Cluster.Brokers
	}
	return peers[(slices.Index(peers, n)+1)%len(peers)]
}

// The faults of processes and of the network.
var (
	KillOne = Fault{Name: "kill", survivable: true, runningLeader: otherBroker,
		begin: func(s *injection) { s.node.Kill(s.t) }}
	stopOne = Fault{Name: "stop", survivable: true, runningLeader: otherBroker,
		begin: func(s *injection) { s.node.Stop(s.t) }}
	pauseOne = Fault{Name: "pause", survivable: true, runningLeader: otherBroker,
		begin: func(s *injection) { s.node.Pause(s.t) }}
	isolateOne = Fault{Name: "isolate", survivable: true, runningLeader: otherBroker,
		begin: func(s *injection) { s.Cluster.Isolate(s.node) }}

	partitionFromLeaders = Fault{Name: "partition from leaders", runningLeader: otherBroker, applies: (*Node).isBroker,
		begin: func(s *injection) {
			s.Cluster.Block(s.node, s.Cluster.Brokers...)
			s.scaleToMaxLag()
		}}
	partitionFromFollowers = Fault{Name: "partition from followers", applies: (*Node).isBroker,
		runningLeader: targetBroker, begin: func(s *injection) {
			for _, follower := range s.Cluster.Brokers {
				s.Cluster.Block(follower, s.node)
			}
			s.scaleToMaxLag()
		}}
	partitionFromControllers = Fault{Name: "partition from controllers", runningLeader: otherBroker, survivable: true,
		applies: func(n *Node) bool { return !n.isController() },
		begin:   func(s *injection) { s.Cluster.Block(s.node, s.Cluster.Controllers...) }}
	killTwo = Fault{Name: "kill two", takesMajority: true, begin: func(s *injection) {
		s.node.Kill(s.t)
		s.node.next().Kill(s.t)
	}}
)

// BrokerFaults are for real clusters with separate controllers.
var BrokerFaults = []Fault{KillOne, stopOne, pauseOne, isolateOne, partitionFromControllers, partitionFromLeaders,
	partitionFromFollowers, killTwo, longPause, LoseFiles, recreateTopic, createOnKilled, reassignReplicas}

// longPause also outlasts the timeouts of requests and the sessions of the groups' members.
var longPause = Fault{Name: "long pause", runningLeader: otherBroker, survivable: true, begin: func(s *injection) {
	s.node.Pause(s.t)
	s.length += max(defaultSession, s.Cluster.MaxLag) + time.Second
}}

// EndFaults ends all faults.
func (c *Cluster) EndFaults(t testing.TB) {
	t.Helper()
	c.Heal()
	for _, n := range c.Nodes() {
		n.HealDisk()
		n.SetClockOffset(0)
		n.impaired = false
		switch {
		case n.Paused():
			n.Resume(t)
		case !n.Running() && !n.signalled:
			t.Fatalf("%v has ended by itself:\n%s", n, proc.Tail(n.Log(), 30))
		case !n.Running():
			n.Launch(t)
		}
	}
	for _, n := range c.Nodes() {
		n.AwaitReady(t)
	}
}

// CanFailOver waits until a broker leads no partition of a topic, and reports whether all have another leader. They do
// not if the broker was the last one in sync.
func (c *Cluster) CanFailOver(t testing.TB, topic string, from *Node) bool {
	t.Helper()
	partitions := c.WaitFor(t, topic, "other leaders", func(p Partition) bool { return p.Leader != from.ID })
	return !slices.ContainsFunc(partitions, func(p Partition) bool { return p.Leader < 0 })
}
