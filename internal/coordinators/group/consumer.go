package group

import (
	"maps"
	"slices"

	"tidemark/internal/kafka"
)

// consumer is a group of the consumer protocol (KIP-848): the coordinator assigns the partitions, and each member moves
// from its current to its target assignment at its own pace.
//
// A member has the epoch of the target that it has reached. A partition moves to its new member once the old one
// confirms the revocation.
type consumer struct {
	epochs
	members     map[string]*consumerMember
	static      map[string]string // instance id → member id
	targets     map[string]target
	regexes     map[string]resolved
	oldMetadata bool // there is a record of partition metadata, to be removed

	// owners holds the epoch in which each partition is owned.
	owners map[kafka.UUID]map[int32]int32
	// joinTimers are the members of the classic protocol that must rejoin.
	joinTimers map[string]bool
	// heardMs holds when the session of each static member was last renewed.
	heardMs map[string]int64
}

// The states of a member.
const (
	memberStable     int8 = 0
	memberUnrevoked  int8 = 1 // must revoke partitions
	memberUnreleased int8 = 2 // waits for partitions that others have
	memberUnknown    int8 = 127
)

// Special member epochs.
const (
	joiningEpoch     = 0
	leavingEpoch     = -1
	staticLeaveEpoch = -2
)

// owned maps a member's partitions to the epoch in which it received each.
type owned map[kafka.UUID]map[int32]int32

// target holds the sorted partitions that a member should own.
type target map[kafka.UUID][]int32

// consumerMember is a member of a consumer group. It is not changed once it is in the group.
type consumerMember struct {
	id                   string
	instanceID, rackID   *string
	clientID, clientHost string
	topics               []string // sorted
	regex                *string
	rebalanceTimeoutMs   int32
	assignor             *string
	classic              *classicMetadata // of a member of the classic protocol

	epoch, previousEpoch int32
	state                int8
	assigned, revoking   owned
}

// classicMetadata holds the data that a member sent through the classic protocol.
type classicMetadata struct {
	sessionTimeoutMs int32
	protocols        []Protocol
}

func newConsumer(m *Machine, id string) *consumer {
	return &consumer{epochs: newEpochs(m, id),
		members: map[string]*consumerMember{}, static: map[string]string{},
		targets: map[string]target{}, regexes: map[string]resolved{}, owners: map[kafka.UUID]map[int32]int32{},
		joinTimers: map[string]bool{}, heardMs: map[string]int64{}}
}

func newConsumerMember(id string) *consumerMember {
	empty := ""
	return &consumerMember{id: id, previousEpoch: -1, rebalanceTimeoutMs: -1, regex: &empty, assigned: owned{},
		revoking: owned{}}
}

// pattern returns the subscribed topic pattern, or "".
func (m *consumerMember) pattern() string {
	if m == nil || m.regex == nil {
		return ""
	}
	return *m.regex
}

// sameWishes reports whether two members agree in every field of the member metadata record.
func (m *consumerMember) sameWishes(o *consumerMember) bool {
	return equalText(m.instanceID, o.instanceID) && equalText(m.rackID, o.rackID) && m.clientID == o.clientID &&
		m.clientHost == o.clientHost && slices.Equal(m.topics, o.topics) && equalText(m.regex, o.regex) &&
		m.rebalanceTimeoutMs == o.rebalanceTimeoutMs && equalText(m.assignor, o.assignor) && m.classic.same(o.classic)
}

func (c *classicMetadata) same(o *classicMetadata) bool {
	if c == nil || o == nil {
		return c == o
	}
	one := &member{protocols: c.protocols}
	return c.sessionTimeoutMs == o.sessionTimeoutMs && one.offers(o.protocols)
}

func equalText(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func (o owned) same(p owned) bool {
	return maps.EqualFunc(o, p, func(a, b map[int32]int32) bool { return maps.Equal(a, b) })
}

func (o owned) has(id kafka.UUID, partition int32) bool {
	_, ok := o[id][partition]
	return ok
}

// isReconciled reports whether a member has reached its target assignment for the epoch.
func (m *consumerMember) isReconciled(epoch int32) bool {
	return m.state == memberStable && m.epoch == epoch
}

func (c *consumer) kind() string             { return ConsumerType }
func (c *consumer) size() int                { return len(c.members) }
func (c *consumer) protocolTypeName() string { return ConsumerProtocolType }
func (c *consumer) isEmpty() bool            { return len(c.members) == 0 }

func (c *consumer) yieldsToClassic() bool { return c.isEmpty() }

func (c *consumer) stateName() string {
	switch {
	case len(c.members) == 0:
		return "Empty"
	case c.epoch > c.assignmentEpoch:
		return "Assigning"
	}
	for _, m := range c.members {
		if !m.isReconciled(c.assignmentEpoch) {
			return "Reconciling"
		}
	}
	return "Stable"
}

func (c *consumer) checkDelete() error {
	if len(c.members) > 0 {
		return ErrNotEmpty
	}
	return nil
}

func (c *consumer) checkOffsetDelete() error { return nil }

func (c *consumer) subscribes(topic string) bool {
	for _, m := range c.members {
		if slices.Contains(m.topics, topic) {
			return true
		}
	}
	for _, r := range c.regexes {
		if slices.Contains(r.topics, topic) {
			return true
		}
	}
	return false
}

func (c *consumer) retention() (from func(o Offset) int64, ok bool) { return committedAt, true }

// checkCommit returns an error if a member, or a consumer without membership, must not commit now. A member with an
// older epoch may commit the partitions that it has owned since that epoch.
//
// Kafka: ConsumerGroup.validateOffsetCommit.
func (c *consumer) checkCommit(by *committer) (each commitCheck, err error) {
	if by.needsNoMember(c) {
		return nil, nil
	}
	m := c.members[by.memberID]
	if m == nil {
		return nil, c.unknownMember(by.memberID)
	}
	stale := ErrStaleMemberEpoch
	if m.classic != nil || by.transactional {
		stale = ErrIllegalGeneration
	}
	switch {
	case !by.transactional && m.classic == nil && by.version < versionWithGroupErrors:
		return nil, ErrUnsupportedVersion
	case by.generation == m.epoch:
		return nil, nil
	case by.generation > m.epoch:
		return nil, stale
	}
	return func(id kafka.UUID, _ string, partition int32) error {
		since, ok := m.assigned[id][partition]
		if !ok {
			since, ok = m.revoking[id][partition]
		}
		if !ok || by.generation < since {
			return stale
		}
		return nil
	}, nil
}

// checkFetch returns an error if a member must not fetch offsets. A request that names no member is allowed.
func (c *consumer) checkFetch(memberID *string, epoch int32) error {
	if memberID == nil && epoch < 0 {
		return nil
	}
	var id string
	if memberID != nil {
		id = *memberID
	}
	m := c.members[id]
	switch {
	case m == nil:
		return c.unknownMember(id)
	case epoch == m.epoch:
		return nil
	case m.classic != nil:
		return ErrIllegalGeneration
	}
	return ErrStaleMemberEpoch
}

// memberIDs returns the sorted member ids.
func (c *consumer) memberIDs() []string { return slices.Sorted(maps.Keys(c.members)) }

// tombstones returns the records that delete the group.
func (c *consumer) tombstones() []Record { return c.tombstonesOf(c.memberIDs()) }

func (c *consumer) tombstonesOf(members []string) []Record {
	var records []Record
	erase := func(key []byte) { records = append(records, Record{Key: key}) }
	for _, id := range members {
		erase(c.key(kindCurrent, id))
	}
	for _, id := range members {
		erase(c.key(kindTarget, id))
	}
	erase(c.key(kindTargetEpoch, ""))
	for _, id := range members {
		erase(c.key(kindMember, id))
	}
	for _, regex := range slices.Sorted(maps.Keys(c.regexes)) {
		erase(Key{Kind: kindRegex, Group: c.id, Regex: regex}.AppendTo(nil))
	}
	erase(c.key(kindPartitionMetadata, ""))
	erase(c.key(kindEpoch, ""))
	return records
}

func (c *consumer) stopTimers() {
	for id := range c.members {
		c.forgetMember(id)
	}
	c.m.host.StopTimer(timerKey(regexTimer, c.id, ""))
	delete(c.m.viewers, c.id)
}

// forgetMember stops the timers of a member.
func (c *consumer) forgetMember(id string) {
	delete(c.joinTimers, id)
	for _, kind := range []byte{sessionTimer, revocationTimer, classicJoinTimer, classicSyncTimer} {
		c.m.host.StopTimer(timerKey(kind, c.id, id))
	}
}

// expectSession restarts a member's session timer.
func (c *consumer) expectSession(m *consumerMember) {
	ms := c.m.o.ConsumerConfig(c.id).SessionTimeoutMs
	if m.classic != nil {
		ms = m.classic.sessionTimeoutMs
	}
	if m.instanceID != nil {
		c.heardMs[m.id] = c.m.host.NowMs()
	}
	c.setTimer(sessionTimer, m.id, ms)
}
