package group

import (
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/wire"
)

// A share group's target and the epoch of its target have the same values as a consumer group's. All strings are
// compact.

// encodeShareEpoch makes the value of a group's epoch:
//
//	int16 0 | int32 epoch | int64 hash of the topics' metadata
func encodeShareEpoch(epoch int32, metadataHash int64) []byte {
	return wire.AppendTags(wire.AppendInt64(wire.AppendInt32(newValue(), epoch), metadataHash))
}

func (g *shareGroup) replayEpoch(b []byte) error {
	r, f, err := valueReader(b)
	if err != nil {
		return err
	}
	epoch, hash := r.Int32(), r.Int64()
	if f.tags(); r.Err() == nil {
		g.epoch, g.metadataHash = epoch, hash
	}
	return r.Err()
}

// encodeWishes makes the value of a member's metadata:
//
//	int16 0 | STRING? rack | STRING client id | STRING client host | [] STRING topic
func (m *shareMember) encodeWishes() []byte {
	b := wire.AppendCompactNullableString(newValue(), m.rackID)
	b = wire.AppendCompactString(wire.AppendCompactString(b, m.clientID), m.clientHost)
	return wire.AppendTags(appendTopics(b, m.topics))
}

func (m *shareMember) decodeWishes(b []byte) error {
	r, f, err := valueReader(b)
	if err != nil {
		return err
	}
	m.rackID, m.clientID, m.clientHost, m.topics = f.textOrNil(), f.text(), f.text(), readTopics(f)
	f.tags()
	return r.Err()
}

// encodeCurrent makes the value of a member's current assignment. The state is always memberStable:
//
//	int16 0 | int32 member epoch | int32 previous one | int8 state | [] { UUID topic id, [] int32 partition }
func (m *shareMember) encodeCurrent() []byte {
	b := wire.AppendInt32(wire.AppendInt32(newValue(), m.epoch), m.previousEpoch)
	return wire.AppendTags(appendTarget(wire.AppendInt8(b, memberStable), m.assigned, nil))
}

func (m *shareMember) decodeCurrent(b []byte) error {
	r, f, err := valueReader(b)
	if err != nil {
		return err
	}
	m.epoch, m.previousEpoch = r.Int32(), r.Int32()
	r.Int8()
	m.assigned = readTarget(r, f, nil)
	f.tags()
	return r.Err()
}

// encode makes the value of the list of partitions with state:
//
//	int16 0 | twice, for initializing and initialized: [] { UUID topic id, STRING topic, [] int32 partition }
//	| deleting: [] { UUID topic id, STRING topic }
func (s *shareStates) encode() []byte {
	b := appendTarget(appendTarget(newValue(), s.initializing, s.names), s.initialized, s.names)
	b = wire.AppendCompactArrayLen(b, len(s.deleting))
	for _, id := range sortedIDs(s.deleting) {
		b = wire.AppendTags(wire.AppendCompactString(wire.AppendUUID(b, id), s.names[id]))
	}
	return wire.AppendTags(b)
}

func decodeShareStates(b []byte) (*shareStates, error) {
	r, f, err := valueReader(b)
	if err != nil {
		return nil, err
	}
	s := &shareStates{deleting: target{}, names: map[kafka.UUID]string{}}
	s.initializing, s.initialized = readTarget(r, f, s.names), readTarget(r, f, s.names)
	for range max(0, f.length(smallestTopicEntry)) {
		id := r.UUID()
		s.deleting[id], s.names[id] = nil, f.text()
		f.tags()
	}
	f.tags()
	return s, r.Err()
}
