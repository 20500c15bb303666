package group

import (
	"slices"
	"strings"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Listed is a group's entry in a ListGroups response.
type Listed struct {
	ID           string `json:"ID"`
	ProtocolType string `json:"ProtocolType"`
	State        string `json:"State"`
	Kind         string `json:"Kind"` // the type, such as ClassicType
}

// Filter selects the groups to list. An empty list matches all groups. States and kinds are case-insensitive.
type Filter struct {
	States, Kinds []string
}

func (f Filter) matches(l Listed) bool {
	// Kafka matches the NotReady state only as "not_ready", although its own admin client sends "NotReady". Accept both.
	return (listMatches(f.States, l.State) || l.State == NotReady && listMatches(f.States, "not_ready")) &&
		listMatches(f.Kinds, l.Kind)
}

// listMatches reports whether a filter list contains a name, ignoring case and surrounding spaces. An empty list
// matches every name.
func listMatches(all []string, name string) bool {
	for _, s := range all {
		if strings.EqualFold(strings.TrimSpace(s), name) {
			return true
		}
	}
	return len(all) == 0
}

// List returns the groups that match f, in no particular order.
func (m *StateMachine) List(f Filter) []Listed {
	if len(f.States) == 0 && len(f.Kinds) == 0 {
		out := make([]Listed, 0, len(m.groups))
		for id, g := range m.groups {
			out = append(out, listingOf(id, g))
		}
		return out
	}
	chosen := map[[2]string]bool{} // cached by state and kind, to avoid scanning a long filter for each group
	return slices.DeleteFunc(m.List(Filter{}), func(l Listed) bool {
		key := [2]string{l.State, l.Kind}
		if _, known := chosen[key]; !known {
			chosen[key] = f.matches(l)
		}
		return !chosen[key]
	})
}

// Description is a classic group with its members.
type Description struct {
	State        State
	ProtocolType string
	Protocol     string
	Members      []DescribedMember
}

// DescribedMember is a member of a classic group.
type DescribedMember struct {
	ID                   string
	InstanceID           *string
	ClientID, ClientHost string
	Metadata, Assignment []byte
}

// Describe describes a classic group. The protocol and the members' metadata are included only while it is Stable.
//
// Errors: ErrNotFound, with a message.
func (m *StateMachine) Describe(id string) (Description, error) {
	g, err := m.find(id, ClassicType)
	if err != nil {
		return Description{State: Dead}, err
	}
	c := g.(*classicGroup)
	d := Description{State: c.state, ProtocolType: c.protocolType}
	if c.state == Stable && c.protocol != nil {
		d.Protocol = *c.protocol
	}
	for _, member := range c.members {
		described := DescribedMember{ID: member.id, InstanceID: member.instanceID, ClientID: member.clientID,
			ClientHost: member.clientHost, Assignment: member.assignment}
		if c.state == Stable {
			described.Metadata = member.metadata(c.protocol)
		}
		d.Members = append(d.Members, described)
	}
	return d, nil
}

// ConsumerDescription is a consumer group with its members.
type ConsumerDescription struct {
	State           string
	Epoch           int32
	AssignmentEpoch int32
	Assignor        string
	Members         []DescribedConsumer // sorted by id
}

// DescribedConsumer is a member of a consumer group.
type DescribedConsumer struct {
	ID                   string
	InstanceID, RackID   *string
	ClientID, ClientHost string
	Epoch                int32
	Topics               []string
	Regex                *string
	Assigned, Target     []DescribedPartitions
	Classic              bool // the member uses the classic protocol
}

// DescribedPartitions are partitions of a topic.
type DescribedPartitions struct {
	Topic      string     `json:"Topic"`
	TopicID    kafka.UUID `json:"TopicID"`
	Partitions []int32    `json:"Partitions"`
}

// DescribeConsumers describes a consumer group. It omits the partitions of deleted topics.
//
// Errors: ErrNotFound, with a message.
func (m *StateMachine) DescribeConsumers(id string) (ConsumerDescription, error) {
	g, err := m.find(id, ConsumerType)
	if err != nil {
		return ConsumerDescription{}, err
	}
	c := g.(*consumerGroup)
	d := ConsumerDescription{State: c.stateName(), Epoch: c.epoch, AssignmentEpoch: c.assignmentEpoch,
		Assignor: c.assignorFor(c.counts.assignors)}
	image := m.o.Image()
	for _, id := range c.memberIDs() {
		member := c.members[id]
		owned := member.Assigned.Target()
		for topic, partitions := range member.Revoking.Target() {
			owned[topic] = append(owned[topic], partitions...)
		}
		d.Members = append(d.Members, DescribedConsumer{ID: id, InstanceID: member.InstanceID, RackID: member.RackID,
			ClientID: member.ClientID, ClientHost: member.ClientHost, Epoch: member.Epoch, Topics: member.Topics,
			Regex: member.Regex, Assigned: described(owned, image), Target: described(c.targets[id], image),
			Classic: member.Classic != nil})
	}
	return d, nil
}

// described adds the topic names to partitions, and omits the topics that were deleted.
func described(t stored.Target, image *metadata.Image) []DescribedPartitions {
	var all []DescribedPartitions
	for _, id := range stored.SortedIDs(t) {
		if topic := image.TopicByID(id); topic != nil {
			all = append(all, DescribedPartitions{Topic: topic.Name, TopicID: id, Partitions: t[id]})
		}
	}
	return all
}

func listingOf(id string, g group) Listed {
	return Listed{ID: id, ProtocolType: g.protocolTypeName(), State: g.stateName(), Kind: g.kind()}
}
