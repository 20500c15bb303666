package group

import (
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// OffsetCollector receives the result of [StateMachine.Fetch]. It lets the caller build its response directly, because
// a list in between would double the garbage of a large request.
type OffsetCollector interface {
	// BeginTopic precedes the given number of partitions. If it returns false, they are skipped.
	BeginTopic(name string, id kafka.UUID, partitions int) bool
	AddPartition(FetchedPartition)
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

// Fetch collects committed offsets. It ignores offsets whose topic id differs from the requested one, or from the
// current one for a topic that is given by name. If all offsets are requested, they are sorted by topic and partition.
//
// Errors: ErrUnknownMember, ErrStaleMemberEpoch, ErrIllegalGeneration.
func (m *StateMachine) Fetch(r *FetchRequest, into OffsetCollector) error {
	if g := m.groups[r.Group]; g != nil {
		if err := g.checkFetch(r.MemberID, r.MemberEpoch); err != nil {
			return err
		}
	}
	if r.All {
		m.fetchAll(r, into)
		return nil
	}
	for _, t := range r.Topics {
		m.fetchTopic(r, t, into)
	}
	return nil
}

func (m *StateMachine) fetchTopic(r *FetchRequest, t TopicPartitions, into OffsetCollector) {
	if !into.BeginTopic(t.Topic, t.TopicID, len(t.Partitions)) {
		return
	}
	committed := m.offsets[r.Group][t.Topic]
	pending := m.pending.of(r.Group, t.Topic)
	id := t.TopicID
	if id == kafka.ZeroUUID {
		id = m.o.Image().TopicID(t.Topic)
	}
	for _, p := range t.Partitions {
		switch o, ok := committed[p]; {
		case r.Stable && pending.has(p):
			into.AddPartition(noOffset(p, ErrUnstableOffset))
		case !ok, otherTopic(o.TopicID, id):
			into.AddPartition(noOffset(p, nil))
		default:
			into.AddPartition(FetchedPartition{Partition: p, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch,
				Metadata: o.Metadata})
		}
	}
}

// otherTopic reports whether both ids are known and differ.
func otherTopic(a, b kafka.UUID) bool {
	return a != b && a != kafka.ZeroUUID && b != kafka.ZeroUUID
}

func (m *StateMachine) fetchAll(r *FetchRequest, into OffsetCollector) {
	topics := m.offsets[r.Group]
	var partitions []int32
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		committed := topics[topic]
		partitions = slices.AppendSeq(slices.Grow(partitions[:0], len(committed)), maps.Keys(committed))
		slices.Sort(partitions)
		m.fetchTopic(r, TopicPartitions{Topic: topic, Partitions: partitions}, into)
	}
}
