package group

import (
	"cmp"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// Status describes a group of any type, for diagnosis. A deleted group is Dead and has only a history.
type Status struct {
	Listed
	History
	AssignedMs int64 `json:"AssignedMs"` // when the members got their partitions; not positive if unknown
	// SinceMs is when the last member left, or the latest rebalance began or changed phase; not positive if unknown.
	SinceMs        int64          `json:"SinceMs"`
	Subscribed     []string       `json:"Subscribed"` // topic names
	NotReadyReason string         `json:"Obstacle"`   // why a streams group is not ready, as of the last heartbeat
	Members        []MemberStatus `json:"Members"`
	Offsets        []Committed    `json:"Offsets"` // sorted by topic and partition
	// AssignmentDelayMs is how long the group's configs allow it to be Assigning. It is 0 if unknown.
	AssignmentDelayMs int64 `json:"AssignmentDelayMs,omitempty"`
	// Shared lists the partitions for which the share coordinator stores this share group's position.
	Shared []DescribedPartitions `json:"Shared,omitempty"`
	// Pending lists the offsets in open transactions, oldest first. It is nil if unknown.
	Pending []PendingOffset `json:"Pending"`
}

// PendingOffset is an offset in an open transaction. A consumer that starts in its partition waits for the outcome.
type PendingOffset struct {
	kafka.TopicPartition
	ProducerID int64 `json:"ProducerID"`
	CommitMs   int64 `json:"CommitMs"`
}

// MemberStatus describes a member.
type MemberStatus struct {
	ClientID   string                `json:"ClientID"`
	ClientHost string                `json:"ClientHost"`
	InstanceID *string               `json:"InstanceID"` // nil unless the member is static
	Assignors  []string              `json:"Assignors"`  // classic protocol only
	Assigned   []DescribedPartitions `json:"Assigned"`
	HeardMs    int64                 `json:"HeardMs"` // when its session was last renewed; 0 if unknown
	// Awaited is set if a rebalance is waiting for this member to rejoin, send the assignment or revoke partitions.
	Awaited bool `json:"Awaited,omitempty"`
	// RebalanceTimeoutMs is how long a rebalance waits for the member. Consumers set it to max.poll.interval.ms.
	RebalanceTimeoutMs int32 `json:"RebalanceTimeoutMs,omitempty"`
}

// Committed is a committed offset with its times.
type Committed struct {
	Position
	TopicID  kafka.UUID `json:"TopicID"`  // zero if unknown
	CommitMs int64      `json:"CommitMs"` // time of the last commit
	MovedMs  int64      `json:"MovedMs"`  // when this offset was first committed
	// Earlier is a commit from a few minutes before, or else the first one since the last long pause. It gives the group's
	// consumption rate, and is zero if there is none.
	Earlier OffsetSample `json:"Earlier,omitzero"`
	// MayBeReset means that the change since Earlier may come from resets, and not from reading.
	MayBeReset bool `json:"MayBeReset,omitempty"`
	// Done counts the offsets above Offset that a share group has completed out of order.
	Done int32 `json:"Done,omitempty"`
}

func (o Offset) committed(topic string, partition int32) Committed {
	c := Committed{Position: Position{topic, partition, o.Offset}, TopicID: o.TopicID, CommitMs: o.CommitMs,
		MovedMs: o.movedMs}
	if o.marks[0].AtMs < o.CommitMs {
		c.Earlier = o.marks[0]
		c.MayBeReset = o.mayBeReset()
	}
	return c
}

// Statuses returns all groups, sorted by id. Its cost is linear in the number of members and offsets.
func (m *StateMachine) Statuses() []Status {
	ids := slices.Concat(sortedKeys(m.groups), sortedKeys(m.histories.old), sortedKeys(m.histories.young))
	slices.Sort(ids)
	ids = slices.Compact(ids)
	all := make([]Status, len(ids))
	for i, id := range ids {
		all[i], _ = m.Status(id)
	}
	return all
}

// Status returns one group, or false if there is neither a group nor a history with this id.
func (m *StateMachine) Status(id string) (Status, bool) {
	s := Status{Listed: Listed{ID: id, State: Dead.String()}, Pending: m.pendingOf(id)}
	g := m.groups[id]
	h := m.histories.find(id)
	if g != nil {
		s.Listed = listingOf(id, g)
		s.Offsets = m.committedBy(id)
		g.fillStatus(&s)
	}
	if h != nil {
		s.History = h.clone()
	}
	return s, g != nil || h != nil
}

func (m *StateMachine) committedBy(id string) (all []Committed) {
	all = slices.Grow(all, m.offsets.count(id))
	for topic, partitions := range m.offsets[id] {
		for partition, o := range partitions {
			if o.Offset >= 0 {
				all = append(all, o.committed(topic, partition))
			}
		}
	}
	SortOffsets(all)
	return all
}

func (m *StateMachine) pendingOf(id string) []PendingOffset {
	all := []PendingOffset{}
	if len(m.pending.open[id]) == 0 {
		return all
	}
	for producer, table := range m.pending.byProducer {
		for topic, partitions := range table[id] {
			for partition, o := range partitions {
				all = append(all, PendingOffset{kafka.TopicPartition{Topic: topic, Partition: partition}, producer, o.CommitMs})
			}
		}
	}
	slices.SortFunc(all, func(a, b PendingOffset) int {
		return cmp.Or(cmp.Compare(a.CommitMs, b.CommitMs), a.Compare(b.TopicPartition))
	})
	return all
}

// SortOffsets sorts offsets by topic and partition, as Status.Offsets requires.
func SortOffsets(all []Committed) {
	slices.SortFunc(all, func(a, b Committed) int { return a.compare(b.Topic, b.Partition) })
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

func (c *classicGroup) fillStatus(s *Status) {
	s.AssignedMs = c.stateMs
	s.Members = c.memberStatuses()
	s.Subscribed = sortedKeys(c.subscribed)
	if c.protocolType != "" { // otherwise it has never had members
		s.SinceMs = c.stateMs
	}
}

func (c *consumerGroup) fillStatus(s *Status) {
	s.AssignedMs = c.assignmentMs
	s.Members = c.memberStatuses()
	s.Subscribed = c.counts.subscribed(c.regexes)
	s.SinceMs = c.epochMs
	config := c.m.o.ConsumerConfig(c.id)
	s.AssignmentDelayMs = int64(config.AssignmentIntervalMs) + int64(config.HeartbeatIntervalMs)
}

func (c *classicGroup) memberStatuses() (all []MemberStatus) {
	for _, member := range c.members {
		s := MemberStatus{ClientID: member.clientID, ClientHost: member.clientHost, InstanceID: member.instanceID,
			Assignors: member.protocolNames(), HeardMs: member.lastHeartbeatMs, Awaited: c.awaits(member),
			RebalanceTimeoutMs: member.rebalanceTimeoutMs}
		if member.join != nil || member.sync != nil { // a member that waits for a response sends no heartbeats
			s.HeardMs = c.m.host.NowMs()
		}
		if c.protocolType == ConsumerProtocolType {
			assignment, _ := readAssignment(member.assignment)
			for _, t := range assignment.topics {
				s.Assigned = append(s.Assigned, DescribedPartitions{Topic: t.topic, Partitions: t.partitions})
			}
		}
		all = append(all, s)
	}
	return all
}

// awaits reports whether the rebalance waits for a member's JoinGroup request, or for the leader's SyncGroup request.
func (c *classicGroup) awaits(member *classicMember) bool {
	return c.state == PreparingRebalance && member.join == nil ||
		c.state == CompletingRebalance && member.id == c.leader && member.sync == nil
}

func (c *consumerGroup) memberStatuses() (all []MemberStatus) {
	image := c.m.o.Image()
	for _, id := range c.memberIDs() {
		member := c.members[id]
		s := MemberStatus{ClientID: member.ClientID, ClientHost: member.ClientHost, InstanceID: member.InstanceID,
			Assigned: described(member.Assigned.Target(), image), HeardMs: c.lastHeartbeatMs[id],
			Awaited: member.State == stored.MemberUnrevoked, RebalanceTimeoutMs: member.RebalanceTimeoutMs}
		if member.Classic != nil {
			s.Assignors = protocolNames(member.Classic.Protocols)
		}
		all = append(all, s)
	}
	return all
}
