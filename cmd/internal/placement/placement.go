// Package placement plans which brokers hold the replicas of each partition. It does no I/O, and a plan does not depend
// on the order of the input.
//
// Its goals are, in order of priority:
//
//   - Racks: a partition's replicas are spread evenly over the racks, so the brokers of a small rack may hold more. All
//     brokers without broker.rack count as one rack.
//   - Topics: brokers differ by at most one replica of each topic.
//   - Replicas: brokers differ by at most one replica in total.
//   - Bytes: the planner chooses replicas by size, and swaps large ones for small ones.
//   - Leaders: preferred leaders are balanced in total, and then per topic. This only reorders replicas.
//
// With racks of different sizes, the counts can differ by a little more than necessary. Because each topic is spread on
// its own, replicas can move even if the totals are already even. A difference in bytes alone causes moves only if it
// exceeds both 20% and 16 MiB between two brokers. The planner does not consider traffic, and does not give larger
// disks more data. The other topics always count toward the load, so rebalancing one topic at a time copies more data
// than one plan for all topics. Replicas that are moving away do not count as free space, because they are deleted
// last.
//
// Lowering the replication factor keeps, in order of priority, the current leader, in-sync replicas, replicas in
// different racks, and the preferred leader.
package placement

import (
	"fmt"
	"slices"
)

// Cluster is the input of the planner. It must list all partitions, because those that stay count toward the load. A
// broker that holds replicas but is missing from Brokers counts as dead.
type Cluster struct {
	Brokers    []Broker
	Partitions []Partition
}

// Broker describes a broker. Only one that is alive and not cordoned receives replicas.
type Broker struct {
	ID       int32
	Rack     string // empty if it has none
	Alive    bool
	Cordoned bool
	// Volumes are those that can receive replicas, with the space that remains after the reassignments in progress.
	// Without any, the free space is unknown.
	Volumes []Volume
}

// Partition describes a partition.
type Partition struct {
	Topic    string
	Index    int32
	Replicas []int32 // the preferred leader is first
	Leader   int32   // negative if the partition is offline
	ISR      []int32
	Size     int64 // bytes per replica; not positive if empty or unknown
	MinISR   int
	Pinned   bool // a reassignment is in progress, and Replicas is its target
	Resumed  bool // the partition is pinned by the caller's own move, which needs no warning
}

// Plan is a set of moves. They fit on the volumes all at once.
type Plan struct {
	Moves    []Move       // sorted by topic and index
	Brokers  []BrokerLoad // sorted by id
	Bytes    int64        // to copy
	Warnings []string
}

// Move changes the replicas of a partition, or only their order.
type Move struct {
	Topic    string
	Index    int32
	From, To []int32
	Bytes    int64 // to copy
}

// BrokerLoad is the effect of a plan on a broker.
type BrokerLoad struct {
	Broker
	Before, After Load
}

// Load is what a broker holds. Leaders counts preferred leaders.
type Load struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	Bytes    int64 `json:"bytes"`
}

// Rebalance balances the cluster by moving partitions of the given topics, or of all topics if there are none. It
// warns about the partitions that it cannot move.
func Rebalance(c Cluster, topics []string) (Plan, error) {
	s := newState(c, RebalanceReserve)
	selected, err := s.selectTopics(topics)
	if err != nil {
		return Plan{}, err
	}
	selected = filter(selected, func(p *partition) bool { return !p.Resumed })
	selected = s.skip(selected, "no leader", (*partition).offline)
	selected = s.skip(selected, "a reassignment in progress", func(p *partition) bool { return p.Pinned })
	selected = s.skip(selected, "a replica on a broker that is down", func(p *partition) bool {
		return slices.ContainsFunc(p.brokers, func(b *broker) bool { return !b.Alive })
	})
	s.balance(selected)
	s.balanceLeaders(selected)
	return s.plan(selected), nil
}

// Decommission moves all replicas off the given brokers, and no others.
func Decommission(c Cluster, brokers []int32) (Plan, error) {
	s := newState(c, RequiredReserve)
	for _, id := range brokers {
		if s.byID[id] == nil {
			return Plan{}, fmt.Errorf("broker %d is not in the cluster, which has %s", id, brokerNames(s.brokers))
		}
		s.byID[id].leaving = true
	}
	changed, err := s.evacuate(s.partitions)
	if err != nil {
		return Plan{}, err
	}
	return s.minimalPlan(changed), nil
}

// SetReplicationFactor adds or removes replicas of the given topics, or of all topics if there are none.
func SetReplicationFactor(c Cluster, topics []string, factor int) (Plan, error) {
	if factor < 1 {
		return Plan{}, fmt.Errorf("the replication factor must be at least 1, not %d", factor)
	}
	s := newState(c, RequiredReserve)
	selected, err := s.selectTopics(topics)
	if err != nil {
		return Plan{}, err
	}
	changed := filter(selected, func(p *partition) bool { return len(p.brokers) != factor })
	if err := s.resize(changed, factor); err != nil {
		return Plan{}, err
	}
	return s.minimalPlan(changed), nil
}

// Reassign moves all partitions that are not pinned to the given brokers, and balances them there.
func Reassign(c Cluster, brokers []int32) (Plan, error) {
	s := newState(c, RequiredReserve)
	for _, b := range s.brokers {
		b.leaving = !slices.Contains(brokers, b.ID)
	}
	selected := s.skip(filter(s.partitions, func(p *partition) bool { return !p.Pinned }), "no leader",
		(*partition).offline)
	if _, err := s.evacuate(selected); err != nil {
		return Plan{}, err
	}
	s.balance(selected)
	s.balanceLeaders(selected)
	return s.plan(selected), nil
}

// minimalPlan balances only the replicas that must be copied anyway, and the leaders that must change anyway.
func (s *state) minimalPlan(changed []*partition) Plan {
	s.keepExisting = true
	s.balance(changed)
	s.balanceLeaders(filter(changed, func(p *partition) bool { return p.preferred.ID != p.Replicas[0] }))
	return s.plan(changed)
}
