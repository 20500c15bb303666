package cluster

import "slices"

// The first three brokers never leave, because the workloads create topics on them.
var (
	addBroker    = Fault{Name: "add a broker", applies: (*Node).isBroker, begin: (*injection).addBroker}
	removeBroker = Fault{Name: "remove a broker", begin: (*injection).removeBroker,
		applies: func(n *Node) bool { return !n.isController() && !slices.Contains(n.Cluster.FirstBrokers(), n.ID) }}
)

// addBroker starts a new broker, which takes over the replicas of the target.
func (s *injection) addBroker() {
	n := s.Cluster.AddBroker(Go)
	n.Format(s.t)
	n.Start(s.t)
	s.drain([]*Node{n})
}

func (s *injection) removeBroker() {
	s.drain(s.Cluster.Brokers)
	s.Cluster.RemoveBroker(s.t, s.node)
}

// drain moves each replica of the target to a random one of some brokers.
func (s *injection) drain(to []*Node) {
	defer s.setStore(s.store)
	s.setStore(storeFault{}) // a new replica of a tiered topic needs the store
	for _, topic := range s.topics() {
		assignment := s.Cluster.assignment(s.t, topic)
		for _, replicas := range assignment {
			if i := slices.Index(replicas, s.node.ID); i >= 0 {
				free := slices.DeleteFunc(slices.Clone(to), func(n *Node) bool { return slices.Contains(replicas, n.ID) })
				replicas[i] = pick(s.rng, free).ID
			}
		}
		s.Cluster.MoveReplicas(s.t, topic, assignment...)
	}
}
