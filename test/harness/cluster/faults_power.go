package cluster

// powerLoss can destroy acknowledged records on one replica, because brokers acknowledge before they sync.
var powerLoss = Fault{Name: "power loss", runningLeader: otherBroker, survivable: true,
	applies: func(n *Node) bool { return n.Cluster.Simulated() },
	begin: func(s *injection) {
		s.awaitReplicas()
		s.startRequests()
		s.node.PowerOff(s.t, s.rng)
	}}

// PowerLossOfAll is safe only if brokers sync each record.
var PowerLossOfAll = Fault{Name: "power loss of all", takesMajority: true,
	applies: func(n *Node) bool {
		return n.Cluster.Simulated() && n.Cluster.Options.Settings["log.flush.interval.messages"] == "1"
	},
	begin: func(s *injection) {
		for _, n := range s.Cluster.Nodes() {
			n.PowerOff(s.t, s.rng)
		}
	}}

// powerLossWithLateNode keeps the target silent while the others return. Together they hold every acknowledged record.
var powerLossWithLateNode = Fault{Name: "power loss of all with a late node", survivable: true,
	applies: func(n *Node) bool { return PowerLossOfAll.applies(n) && !n.isOnlyController() },
	begin: func(s *injection) {
		others := without(s.Cluster.Nodes(), s.impair())
		PowerLossOfAll.begin(s)
		for _, n := range others {
			n.Launch(s.t)
		}
		s.AwaitWrites(s.t)
	}}
