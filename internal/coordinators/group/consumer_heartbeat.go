package group

import (
	"maps"
	"slices"
	"strings"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// Unlike in Kafka 4.3.2, a static member that joins again with its current member id gets its assignment, and not
// UNRELEASED_INSTANCE_ID.

// ConsumerHeartbeat is the heartbeat of a member, with its subscription and the partitions that it owns. A nil field is
// unchanged since the last heartbeat.
type ConsumerHeartbeat struct {
	Group, MemberID      string
	Epoch                int32 // 0 to join, -1 to leave, -2 for a static member to leave temporarily
	InstanceID, RackID   *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32 // -1 if unchanged
	Topics               []string
	Regex                *string // "" for none
	Assignor             *string
	Owned                []OwnedPartitions // nil if unchanged
	// NeedsMemberID is set if the member must supply its own id (from v1 on).
	NeedsMemberID bool
	// Visible reports whether the member may see a topic that matches its pattern. If it is nil, all topics are
	// visible.
	Visible func(topic string) bool
}

// OwnedPartitions lists the partitions of one topic that a member owns.
type OwnedPartitions struct {
	TopicID    kafka.UUID
	Partitions []int32
}

// ConsumerResponse is the response to a heartbeat.
type ConsumerResponse struct {
	MemberID            string
	Epoch               int32
	HeartbeatIntervalMs int32
	Assigned            bool // the response includes Partitions
	Partitions          []OwnedPartitions
}

// Check returns an error if the fields of the request are inconsistent.
//
// Errors: ErrInvalidRequest and ErrUnsupportedAssignor, with messages.
func (r *ConsumerHeartbeat) Check(assignors []string) error {
	invalid := func(message string) error { return reject(ErrInvalidRequest, "%s", message) }
	blank := func(s string) bool { return strings.TrimSpace(s) == "" }
	switch {
	case (r.NeedsMemberID || r.Epoch > joiningEpoch || r.Epoch == leavingEpoch) && blank(r.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(r.Group):
		return invalid("GroupId can't be empty.")
	case r.InstanceID != nil && blank(*r.InstanceID):
		return invalid("InstanceId can't be empty.")
	case r.RackID != nil && blank(*r.RackID):
		return invalid("RackId can't be empty.")
	case r.Epoch == joiningEpoch && r.RebalanceTimeoutMs == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case r.Epoch == joiningEpoch && (r.Owned == nil || len(r.Owned) > 0):
		return invalid("TopicPartitions must be empty when (re-)joining.")
	case r.Epoch == joiningEpoch && r.Topics == nil && r.Regex == nil:
		return invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")
	case r.Epoch == staticLeaveEpoch && r.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case r.Epoch < staticLeaveEpoch:
		return invalid("MemberEpoch is invalid.")
	case r.Assignor != nil && !slices.Contains(assignors, *r.Assignor):
		return reject(ErrUnsupportedAssignor, "ServerAssignor %s is not supported. Supported assignors: %s.", *r.Assignor,
			strings.Join(assignors, ", "))
	}
	return nil
}

// ConsumerHeartbeat handles a heartbeat. The member may join, leave or change its subscription, which can change the
// group's target assignment. The response holds the partitions that the member may own now.
//
// Errors: ErrNotFound, ErrMaxSize, ErrUnknownMember, ErrFencedMemberEpoch, ErrUnreleasedInstance, ErrFencedInstance,
// ErrInvalidRegex.
func (m *StateMachine) ConsumerHeartbeat(r *ConsumerHeartbeat) (response ConsumerResponse, w *Write, err error) {
	if r.Epoch == leavingEpoch || r.Epoch == staticLeaveEpoch {
		return m.consumerLeave(r)
	}
	if err := m.admitMember(r.Group, r.Epoch == joiningEpoch); err != nil {
		return response, nil, err
	}
	c, records, err := m.consumerFor(r.Group, r.Epoch == joiningEpoch)
	if err != nil {
		return response, nil, err
	}
	s := &consumerStep{c: c, changeSet: c.begin(records), endsRebalance: m.inClassicRebalance(r.Group)}
	response, err = s.heartbeat(r)
	if err != nil {
		return ConsumerResponse{}, nil, err
	}
	return response, s.write(), nil
}

// consumerFor finds a consumer group. With create, it creates a missing group, replaces an empty classic group and
// converts a classic group that has members.
func (m *StateMachine) consumerFor(id string, create bool) (*consumerGroup, []Record, error) {
	switch g := m.groups[id].(type) {
	case *consumerGroup:
		return g, nil, nil
	case *classicGroup:
		switch {
		case !create:
			return nil, nil, notOfType(id, ConsumerType)
		case g.isEmpty():
			return newConsumer(m, id), g.tombstones(), nil
		}
		return m.upgrade(g)
	case replayer:
		return nil, nil, notOfType(id, ConsumerType)
	}
	if !create {
		return nil, nil, reject(ErrNotFound, "Consumer group %s not found.", id)
	}
	return newConsumer(m, id), nil, nil
}

// consumerStep holds the state of one command on a consumer group.
type consumerStep struct {
	changeSet
	c       *consumerGroup
	epoch   int32          // the group's epoch after the step
	counts  consumerCounts // the group's counts after the step; set by updateMetadata
	regexes bool           // the regex subscriptions must be resolved again
	// endsRebalance is set if the step upgrades a classic group during a rebalance. The converted assignment is then
	// incomplete, so the group needs a new epoch even if the joining member changes no subscription.
	endsRebalance bool
}

// heartbeat updates the member, bumps the group epoch if necessary, computes new targets if they are due, and
// reconciles the member. The response repeats an unchanged assignment only if the member joins or sends a full request,
// which sets all optional fields.
func (s *consumerStep) heartbeat(r *ConsumerHeartbeat) (ConsumerResponse, error) {
	c := s.c
	if !c.hasRoomFor(r.MemberID, r.InstanceID) {
		return ConsumerResponse{}, reject(ErrMaxSize, "The consumer group has reached its maximum capacity of %d members.",
			c.m.o.Config().ConsumerMaxSize)
	}
	id := r.MemberID
	if id == "" {
		id = c.m.o.NewShortID()
	}
	old, err := s.memberFor(r, id)
	if err != nil {
		return ConsumerResponse{}, err
	}
	next := r.updatedMember(old)
	changed, bump, err := s.updateMetadata(old, next)
	if err != nil {
		return ConsumerResponse{}, err
	}
	s.maybeBumpEpoch(bump || s.endsRebalance || s.changesAssignor(old, next))
	target, targetEpoch := s.targetFor(next)
	next, err = s.reconcile(next, target, targetEpoch, changed, r.Owned)
	if err != nil {
		return ConsumerResponse{}, err
	}
	s.afterAppend(func() {
		if s.regexes {
			c.m.topicFilters[c.id] = r.Visible
			c.setTimer(regexTimer, "", 0)
		}
		c.expectSession(next)
	})
	response := ConsumerResponse{MemberID: next.ID, Epoch: next.Epoch,
		HeartbeatIntervalMs: c.m.o.ConsumerConfig(c.id).HeartbeatIntervalMs}
	isFullRequest := r.RebalanceTimeoutMs != -1 && (r.Topics != nil || r.Regex != nil) && r.Owned != nil
	if r.Epoch == joiningEpoch || isFullRequest || !old.Assigned.Same(next.Assigned) {
		response.Assigned = true
		response.Partitions = listOwned(next.Assigned)
	}
	return response, nil
}

// hasRoomFor reports whether the size limit admits a member. A static member that returns with a new member id takes
// its previous place (KAFKA-20601).
func (c *consumerGroup) hasRoomFor(id string, instanceID *string) bool {
	return len(c.members) < int(c.m.o.Config().ConsumerMaxSize) || c.members[id] != nil ||
		instanceID != nil && c.static[*instanceID] != ""
}

// listOwned returns the partitions grouped by topic.
func listOwned(o stored.OwnedPartitions) []OwnedPartitions {
	var all []OwnedPartitions
	for _, id := range stored.SortedIDs(o) {
		topic := OwnedPartitions{TopicID: id, Partitions: slices.Sorted(maps.Keys(o[id]))}
		all = append(all, topic)
	}
	return all
}

// updatedMember returns a copy of the member, updated with the fields that the request sets.
func (r *ConsumerHeartbeat) updatedMember(old *stored.ConsumerMember) *stored.ConsumerMember {
	next := *old
	if r.InstanceID != nil {
		next.InstanceID = r.InstanceID
	}
	if r.RackID != nil {
		next.RackID = r.RackID
	}
	if r.RebalanceTimeoutMs != -1 {
		next.RebalanceTimeoutMs = r.RebalanceTimeoutMs
	}
	if r.Assignor != nil {
		next.Assignor = r.Assignor
	}
	if r.Topics != nil {
		next.Topics = stored.SortedTopics(r.Topics)
	}
	if r.Regex != nil {
		next.Regex = r.Regex
	}
	next.ClientID = r.ClientID
	next.ClientHost = r.ClientHost
	next.Classic = nil
	return &next
}

// memberFor finds or creates the member that sent the request.
func (s *consumerStep) memberFor(r *ConsumerHeartbeat, id string) (*stored.ConsumerMember, error) {
	if r.InstanceID != nil {
		return s.staticMemberFor(r, id)
	}
	m := s.c.members[id]
	if m == nil {
		if r.Epoch != joiningEpoch {
			return nil, s.c.unknownMember(id)
		}
		return newConsumerMember(id), nil
	}
	return m, checkConsumerEpoch(m, r.Epoch, r.Owned)
}

// staticMemberFor is memberFor for a request with an instance id. A joining member may take over the instance id only
// if its owner has left temporarily or uses the classic protocol.
func (s *consumerStep) staticMemberFor(r *ConsumerHeartbeat, id string) (*stored.ConsumerMember, error) {
	m := s.c.members[s.c.static[*r.InstanceID]]
	if r.Epoch != joiningEpoch {
		if err := s.c.checkInstance(m, *r.InstanceID, id); err != nil {
			return nil, err
		}
		return m, checkConsumerEpoch(m, r.Epoch, r.Owned)
	}
	if m == nil {
		if known := s.c.members[id]; known != nil {
			return known, nil
		}
		return newConsumerMember(id), nil
	}
	if m.Classic == nil && m.Epoch != staticLeaveEpoch {
		if m.ID == id { // it was fenced, or has missed the response to its join
			return m, nil
		}
		return nil, reject(ErrUnreleasedInstance, "Static member %s with instance id %s cannot join the group because "+
			"the instance id is owned by %s member.", id, *r.InstanceID, m.ID)
	}
	return s.replace(m, id), nil
}

// checkInstance returns an error unless the instance id belongs to the member.
func (c *consumerGroup) checkInstance(m *stored.ConsumerMember, instanceID, id string) error {
	switch {
	case m == nil:
		return reject(ErrUnknownMember, "Instance id %s is unknown.", instanceID)
	case m.ID != id:
		return reject(ErrFencedInstance, "Static member %s with instance id %s was fenced by member %s.", id, instanceID,
			m.ID)
	}
	return nil
}

// replace replaces a static member with a new member.
func (s *consumerStep) replace(old *stored.ConsumerMember, id string) *stored.ConsumerMember {
	next := *old
	next.ID = id
	next.Epoch = joiningEpoch
	next.PreviousEpoch = joiningEpoch
	s.erase(old.ID)
	s.put(stored.KindMember, id, next.EncodeMetadata())
	s.put(stored.KindTarget, id, stored.EncodeTarget(s.c.targets[old.ID]))
	s.put(stored.KindCurrent, id, next.EncodeCurrent())
	return &next
}

// erase removes a member.
func (s *consumerStep) erase(id string) {
	s.put(stored.KindCurrent, id, nil)
	s.put(stored.KindTarget, id, nil)
	s.put(stored.KindMember, id, nil)
}

// checkConsumerEpoch accepts the member's current epoch, or its previous one in case the last response was lost.
func checkConsumerEpoch(m *stored.ConsumerMember, epoch int32, reported []OwnedPartitions) error {
	return checkMemberEpoch(ConsumerType, epoch, m.Epoch, epoch == m.PreviousEpoch && ownsAll(m.Assigned, reported))
}

// ownsAll reports whether all the partitions that a member has reported are in o. It is false if there is no report
// (nil).
func ownsAll(o stored.OwnedPartitions, reported []OwnedPartitions) bool {
	for _, t := range reported {
		for _, p := range t.Partitions {
			if !o.Has(t.TopicID, p) {
				return false
			}
		}
	}
	return reported != nil
}

// consumerLeave removes a member. A static member that leaves temporarily stays until its session expires.
func (m *StateMachine) consumerLeave(r *ConsumerHeartbeat) (ConsumerResponse, *Write, error) {
	g, err := m.find(r.Group, ConsumerType)
	if err != nil {
		return ConsumerResponse{}, nil, err
	}
	c := g.(*consumerGroup)
	response := ConsumerResponse{MemberID: r.MemberID, Epoch: r.Epoch}
	member := c.members[r.MemberID]
	if r.InstanceID != nil {
		member = c.members[c.static[*r.InstanceID]]
		if err := c.checkInstance(member, *r.InstanceID, r.MemberID); err != nil {
			return ConsumerResponse{}, nil, err
		}
		if r.Epoch == staticLeaveEpoch {
			return response, m.replayed([]Record{{Key: c.key(stored.KindCurrent, member.ID),
				Value: temporarilyLeft(member).EncodeCurrent()}}), nil
		}
	}
	if member == nil {
		return ConsumerResponse{}, nil, c.unknownMember(r.MemberID)
	}
	c.left(member.ID, member.ClientID, member.ClientHost)
	return response, c.fence([]*stored.ConsumerMember{member}), nil
}

// temporarilyLeft returns the state of a static member that has left temporarily. It keeps its partitions. Their
// assignment epochs become 0, because the member that replaces it starts at that epoch.
func temporarilyLeft(m *stored.ConsumerMember) *stored.ConsumerMember {
	next := *m
	next.Epoch = staticLeaveEpoch
	next.Revoking = stored.OwnedPartitions{}
	next.Assigned = stored.OwnedPartitions{}
	for id, partitions := range m.Assigned {
		next.Assigned[id] = map[int32]int32{}
		for p := range partitions {
			next.Assigned[id][p] = 0
		}
	}
	return &next
}

// fence removes members, so that their partitions are reassigned to the others.
func (c *consumerGroup) fence(gone []*stored.ConsumerMember) *Write {
	if len(gone) == 0 {
		return nil
	}
	if c.canDowngrade(gone, nil) {
		return c.downgrade(gone, nil, true)
	}
	s := &consumerStep{c: c, changeSet: c.begin(nil)}
	remaining := c.countsWithout(gone)
	for _, m := range gone {
		s.erase(m.ID)
	}
	for _, regex := range sortedKeys(c.regexes) {
		if remaining.patterns[regex] == 0 {
			s.records = append(s.records, Record{Key: stored.RegexKey(c.id, regex)})
		}
	}
	c.m.o.Counters.ConsumerRebalances.Add(1)
	s.put(stored.KindEpoch, "", stored.EncodeEpoch(c.epoch+1, c.m.hashes.group(s.image, remaining.subscribed(c.regexes))))
	if len(gone) == len(c.members) {
		s.putEmptyTarget(stored.KindTargetEpoch)
	}
	return s.write()
}

// timeout is called when a timer of a member fires.
func (c *consumerGroup) timeout(kind byte, id string) *Write {
	if kind == regexTimer {
		return c.resolvePatterns()
	}
	m := c.members[id]
	if m == nil || kind == revocationTimer && m.State != stored.MemberUnrevoked {
		return nil
	}
	return c.timedOut(kind, id, c.departing(m), c.fence([]*stored.ConsumerMember{m}))
}
