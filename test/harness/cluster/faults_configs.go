package cluster

import (
	"maps"
	"slices"
)

// restartConfigs change when a broker syncs, and what its checkpoints show afterwards.
var restartConfigs = map[string]string{
	"log.flush.interval.messages": "1", "log.flush.interval.ms": "300",
	"log.flush.offset.checkpoint.interval.ms": "500", "replica.high.watermark.checkpoint.interval.ms": "200",
}

// restartWithOtherConfigs lets a broker recover logs that it has written under other configs. It leaves the settings of
// the whole cluster alone, because other faults rely on them.
var restartWithOtherConfigs = Fault{Name: "restart with other configs", runningLeader: otherBroker, survivable: true,
	applies: func(n *Node) bool { return n.Cluster.Simulated() && n.isBroker() },
	begin: func(s *injection) {
		pick(s.rng, []Fault{KillOne, stopOne, powerLoss}).begin(s)
		for _, key := range slices.Sorted(maps.Keys(restartConfigs)) {
			if _, fixed := s.Cluster.Options.Settings[key]; fixed {
				continue
			}
			delete(s.node.Settings, key)
			if s.rng.IntN(2) == 0 {
				s.node.Settings[key] = restartConfigs[key]
			}
		}
	}}
