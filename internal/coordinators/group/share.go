package group

// shareGroup is a share group (KIP-932). Its members may read the same partition at the same time, so a member takes
// its target at once and revokes nothing. The group commits no offsets: the share coordinator keeps its progress, and
// the group lists the partitions that have such state. Only those are assigned.
type shareGroup struct {
	epochs
	members map[string]*shareMember
	targets map[string]target
	// states is nil until the group has that record.
	states *shareStates
	// statesMs is when states was replayed, which starts the wait for the initializations that it lists.
	statesMs int64
}

// shareMember is a member of a share group. It is not changed once it is in the group.
type shareMember struct {
	id                   string
	rackID               *string
	clientID, clientHost string
	topics               []string // sorted

	epoch, previousEpoch int32
	assigned             target
}

// SimpleAssignor is the assignor of share groups.
const SimpleAssignor = "simple"

func newShareGroup(m *Machine, id string) *shareGroup {
	return &shareGroup{epochs: newEpochs(m, id), members: map[string]*shareMember{}, targets: map[string]target{}}
}

// shareFor finds a share group. With create, it returns a new one if the id is free; its first record adds it to the
// machine. A share group never replaces a group of another type.
func (m *Machine) shareFor(id string, create bool) (*shareGroup, error) {
	if create && m.groups[id] == nil {
		return newShareGroup(m, id), nil
	}
	g, err := m.find(id, ShareType)
	s, _ := g.(*shareGroup)
	return s, err
}

func (g *shareGroup) kind() string             { return ShareType }
func (g *shareGroup) protocolTypeName() string { return ShareType }
func (g *shareGroup) size() int                { return len(g.members) }
func (g *shareGroup) isEmpty() bool            { return len(g.members) == 0 }
func (g *shareGroup) yieldsToClassic() bool    { return false }
func (g *shareGroup) subscribes(string) bool   { return false }

func (g *shareGroup) stateName() string {
	if g.isEmpty() {
		return Empty.String()
	}
	return Stable.String()
}

func (g *shareGroup) checkCommit(*committer) (commitCheck, error) {
	return nil, notOfType(g.id, ConsumerType)
}

// checkFetch allows the fetch, which finds no offsets, as for a group that does not exist.
func (g *shareGroup) checkFetch(*string, int32) error { return nil }

func (g *shareGroup) checkOffsetDelete() error { return notOfType(g.id, ConsumerType) }

func (g *shareGroup) retention() (func(Offset) int64, bool) { return nil, false }

func (g *shareGroup) checkDelete() error {
	if !g.isEmpty() {
		return ErrNotEmpty
	}
	return nil
}

// tombstones returns the records that delete the group, which must be empty.
func (g *shareGroup) tombstones() []Record {
	return []Record{{Key: g.key(kindShareTargetEpoch, "")}, {Key: g.key(kindShareStates, "")},
		{Key: g.key(kindShareEpoch, "")}}
}

func (g *shareGroup) stopTimers() {
	for id := range g.members {
		g.m.host.StopTimer(timerKey(sessionTimer, g.id, id))
	}
}

func (g *shareGroup) loaded() *Write {
	for id := range g.members {
		g.setTimer(sessionTimer, id, g.m.o.ShareConfig(g.id).SessionTimeoutMs)
	}
	return nil
}

func (g *shareGroup) timeout(kind byte, id string) *Write {
	one := g.members[id]
	if one == nil || kind != sessionTimer {
		return nil
	}
	return g.timedOut(kind, id, one.clientID, g.fence(id))
}

// others returns the members except one, sorted by id.
func (g *shareGroup) others(except string) []*shareMember {
	all := make([]*shareMember, 0, len(g.members)+1)
	for _, id := range sortedKeys(g.members) {
		if id != except {
			all = append(all, g.members[id])
		}
	}
	return all
}

// subscribedBy returns the sorted names of the members' topics.
func subscribedBy(members []*shareMember) []string {
	found := map[string]bool{}
	for _, one := range members {
		for _, topic := range one.topics {
			found[topic] = true
		}
	}
	return sortedKeys(found)
}

func (g *shareGroup) fillStatus(s *Status) {
	image, members := g.m.o.Image(), g.others("")
	s.AssignedMs, s.Subscribed = g.assignmentMs, subscribedBy(members)
	for _, one := range members {
		s.Members = append(s.Members, MemberStatus{ClientID: one.clientID, ClientHost: one.clientHost,
			Assigned: one.assigned.described(image)})
	}
}

// noteReplayed notes no rebalances, because a new epoch does not interrupt the members of a share group.
func (g *shareGroup) noteReplayed(Key, int64) {}

// DescribeShares describes a share group. It omits the partitions of deleted topics.
//
// Errors: ErrNotFound, with a message.
func (m *Machine) DescribeShares(id string) (ConsumerDescription, error) {
	g, err := m.shareFor(id, false)
	if err != nil {
		return ConsumerDescription{}, err
	}
	d := ConsumerDescription{State: g.stateName(), Epoch: g.epoch, AssignmentEpoch: g.assignmentEpoch,
		Assignor: SimpleAssignor}
	image := m.o.Image()
	for _, one := range g.others("") {
		d.Members = append(d.Members, DescribedConsumer{ID: one.id, RackID: one.rackID, ClientID: one.clientID,
			ClientHost: one.clientHost, Epoch: one.epoch, Topics: one.topics, Assigned: one.assigned.described(image)})
	}
	return d, nil
}
