package group

import (
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// FetchedTopic holds the offsets of one topic.
type FetchedTopic struct {
	Topic      string
	TopicID    kafka.UUID
	Partitions []FetchedPartition
}

// FetchedPartition is the offset of one partition.
type FetchedPartition struct {
	Partition   int32
	LeaderEpoch int32 // -1 if unknown
	Offset      int64 // -1 if none
	Metadata    string
	Err         error // nil or ErrUnstableOffset
}

func noOffset(partition int32, err error) FetchedPartition {
	return FetchedPartition{Partition: partition, Err: err, Offset: -1, LeaderEpoch: stored.UnknownLeaderEpoch}
}

// FetchRequest asks for the offsets of a group.
type FetchRequest struct {
	Group       string
	MemberID    *string // nil if not given
	MemberEpoch int32   // -1 if not given
	Topics      []TopicPartitions
	All         bool // fetch all topics and ignore Topics
	Stable      bool // return ErrUnstableOffset for offsets with a pending transactional commit
}

// Fetch returns committed offsets. It ignores offsets whose topic id differs from the requested one, or from the
// current one for a topic that is given by name. If all offsets are requested, they are sorted by topic and partition.
//
// Errors: ErrUnknownMember, ErrStaleMemberEpoch, ErrIllegalGeneration.
func (m *StateMachine) Fetch(r *FetchRequest) ([]FetchedTopic, error) {
	if g := m.groups[r.Group]; g != nil {
		if err := g.checkFetch(r.MemberID, r.MemberEpoch); err != nil {
			return nil, err
		}
	}
	if r.All {
		return m.fetchAll(r.Group, r.Stable), nil
	}
	out := make([]FetchedTopic, len(r.Topics))
	for i, t := range r.Topics {
		out[i] = m.fetchTopic(r.Group, t, r.Stable)
	}
	return out, nil
}

func (m *StateMachine) fetchTopic(group string, t TopicPartitions, stable bool) FetchedTopic {
	committed := m.offsets[group][t.Topic]
	pending := m.pending.of(group, t.Topic)
	id := t.TopicID
	if topic := m.o.Image().Topic(t.Topic); topic != nil && id == kafka.ZeroUUID {
		id = topic.ID
	}
	out := make([]FetchedPartition, len(t.Partitions))
	for i, p := range t.Partitions {
		switch o, ok := committed[p]; {
		case stable && pending.has(p):
			out[i] = noOffset(p, ErrUnstableOffset)
		case !ok, otherTopic(o.TopicID, id):
			out[i] = noOffset(p, nil)
		default:
			out[i] = FetchedPartition{Partition: p, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
		}
	}
	return FetchedTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: out}
}

// otherTopic reports whether both ids are known and differ.
func otherTopic(a, b kafka.UUID) bool {
	return a != b && a != kafka.ZeroUUID && b != kafka.ZeroUUID
}

func (m *StateMachine) fetchAll(group string, stable bool) (out []FetchedTopic) {
	topics := m.offsets[group]
	out = slices.Grow(out, len(topics))
	var partitions []int32
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		partitions = slices.AppendSeq(partitions[:0], maps.Keys(topics[topic]))
		slices.Sort(partitions)
		out = append(out, m.fetchTopic(group, TopicPartitions{Topic: topic, Partitions: partitions}, stable))
	}
	return out
}
