package group

import (
	"cmp"
	"slices"

	"tidemark/internal/kafka"
)

// Status describes a group of any type, for diagnosis. A deleted group is Dead and has only a history.
type Status struct {
	Listed
	History
	AssignedMs int64    // when the members got their partitions; not positive if unknown
	Subscribed []string // topics
	Obstacle   string   // why a streams group is not ready, if a heartbeat has found out
	Members    []MemberStatus
	Offsets    []Committed // by topic and partition
}

// MemberStatus describes a member.
type MemberStatus struct {
	ClientID, ClientHost string
	InstanceID           *string  // of a static member
	Assignors            []string // that a member of the classic protocol offers
	Assigned             []DescribedPartitions
	HeardMs              int64 // when its session was last renewed; 0 if unknown
}

// Committed is a committed offset with its times.
type Committed struct {
	Position
	TopicID  kafka.UUID // zero if unknown
	CommitMs int64      // of the last commit
	MovedMs  int64      // of the first commit of this offset
}

func (o Offset) committed(topic string, partition int32) Committed {
	return Committed{Position{topic, partition, o.Offset}, o.TopicID, o.CommitMs, o.movedMs}
}

// Statuses returns all groups by id. It takes time in proportion to the number of members and offsets.
func (m *Machine) Statuses() []Status {
	byID := make(map[string]*Status, len(m.groups))
	for _, l := range m.List(Filter{}) {
		s := &Status{Listed: l, Offsets: m.committedBy(l.ID)}
		m.groups[l.ID].fillStatus(s)
		byID[l.ID] = s
	}
	for _, generation := range []map[string]*History{m.histories.old, m.histories.young} {
		for id, h := range generation {
			if byID[id] == nil {
				byID[id] = &Status{Listed: Listed{ID: id, State: Dead.String()}}
			}
			byID[id].History = History{slices.Clone(h.Rebalances), slices.Clone(h.Removals), h.Departure, h.DepartureMs}
		}
	}
	all := make([]Status, 0, len(byID))
	for _, id := range sortedKeys(byID) {
		all = append(all, *byID[id])
	}
	return all
}

func (m *Machine) committedBy(id string) (all []Committed) {
	for topic, partitions := range m.offsets[id] {
		for partition, o := range partitions {
			if o.Offset >= 0 {
				all = append(all, o.committed(topic, partition))
			}
		}
	}
	slices.SortFunc(all, func(a, b Committed) int { return a.compare(b.Topic, b.Partition) })
	return all
}

func (p Position) compare(topic string, partition int32) int {
	return cmp.Or(cmp.Compare(p.Topic, topic), cmp.Compare(p.Partition, partition))
}

// Offset returns the group's offset in a partition, or false if it has none.
func (s *Status) Offset(topic string, partition int32) (Committed, bool) {
	i, ok := slices.BinarySearchFunc(s.Offsets, topic, func(c Committed, t string) int { return c.compare(t, partition) })
	if !ok {
		return Committed{}, false
	}
	return s.Offsets[i], true
}

func (c *classic) fillStatus(s *Status) {
	s.AssignedMs, s.Members, s.Subscribed = c.stateMs, c.memberStatuses(), sortedKeys(c.subscribed)
}

func (c *consumer) fillStatus(s *Status) {
	s.AssignedMs, s.Members, s.Subscribed = c.assignmentMs, c.memberStatuses(), c.without(nil).topics(c.regexes)
}

func (c *classic) memberStatuses() (all []MemberStatus) {
	for _, one := range c.members {
		s := MemberStatus{ClientID: one.clientID, ClientHost: one.clientHost, InstanceID: one.instanceID,
			Assignors: one.protocolNames(), HeardMs: one.heardMs}
		if one.join != nil || one.sync != nil { // a member that waits for an answer sends no heartbeats
			s.HeardMs = c.m.host.NowMs()
		}
		if c.protocolType == ConsumerProtocolType {
			topics, _ := readAssignment(one.assignment) // user data does not matter here
			for _, t := range topics {
				s.Assigned = append(s.Assigned, DescribedPartitions{Topic: t.topic, Partitions: t.partitions})
			}
		}
		all = append(all, s)
	}
	return all
}

func (c *consumer) memberStatuses() (all []MemberStatus) {
	image := c.m.o.Image()
	for _, id := range c.memberIDs() {
		one := c.members[id]
		s := MemberStatus{ClientID: one.ClientID, ClientHost: one.ClientHost, InstanceID: one.InstanceID,
			Assigned: described(one.Assigned.Target(), image), HeardMs: c.heardMs[id]}
		if one.Classic != nil {
			s.Assignors = protocolNames(one.Classic.Protocols)
		}
		all = append(all, s)
	}
	return all
}
