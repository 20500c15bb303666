//go:build oracle

package cluster

import (
	"testing"
)

// combinedFaults hit nodes that are brokers and controllers at once.
var combinedFaults = []fault{killOne, stopOne, freezeOne, isolateOne, killTwo, cutFromLeaders, cutFromFollowers,
	loseFiles,
	{name: "kill all", takesMajority: true, begin: func(s *strike) { s.cluster.killAll(s.t) }},
	{name: "mute", survivable: true, begin: func(s *strike) { s.cluster.Mute(s.node, s.cluster.Nodes()...) }},
	{name: "deafen", survivable: true, begin: func(s *strike) {
		for _, n := range s.cluster.Nodes() {
			s.cluster.Mute(n, s.node)
		}
	}},
	{name: "cut from one controller", begin: func(s *strike) {
		other := s.cluster.Broker(s.node.ID%3 + 1)
		s.cluster.CutQuorum(s.node, other)
		s.cluster.CutQuorum(other, s.node)
	}},
	{name: "wipe", survivable: true, begin: (*strike).wipe},
	{name: "wipe, then kill all", survivable: true, begin: func(s *strike) {
		s.wipe()
		await := s.after
		s.after = func() { // the node may be in the middle of its copies
			s.cluster.killAll(s.t)
			s.cluster.restore(s.t)
			await()
		}
	}},
}

// killAll freezes the nodes first, so that none can react to the end of another.
func (c *Cluster) killAll(t testing.TB) {
	t.Helper()
	for _, n := range c.Nodes() {
		n.Freeze(t)
	}
	for _, n := range c.Nodes() {
		n.Kill(t)
	}
}

// wipe replaces the disk of a node while the two others have everything.
func (s *strike) wipe() {
	await := func() {
		s.awaitReplicas()
		s.cluster.AwaitVoters(s.t)
	}
	await()
	s.node.Kill(s.t)
	s.node.Wipe(s.t)
	s.after = await
}
