package stored

import (
	"fmt"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/wire"
)

// Commit is a group's committed offset for one partition.
type Commit struct {
	Offset      int64
	LeaderEpoch int32 // leader epoch of the last consumed record; -1 if unknown
	Metadata    string
	CommitMs    int64
	ExpireMs    int64      // -1 if the group's retention applies
	TopicID     kafka.UUID // zero if unknown
	NonFlexible bool       // the record must not have tagged fields, because an old Kafka may read it
}

// Versions of an offset's value.
const (
	offsetWithExpiry = 1 // written if the client set its own retention
	offsetWithEpoch  = 3
	offsetFlexible   = 4
	tagTopicID       = 0
	newestOffset     = offsetFlexible
)

// Defaults for fields that a record does not set.
const (
	UnknownLeaderEpoch = -1
	NoExpiry           = -1
)

// AppendTo appends the value of an offset's record. It writes version 1 if the offset has an expiry time, version 3 if
// an old Kafka may read it, and otherwise version 4:
//
//	int16 1 | int64 offset | STRING metadata | int64 commit ms | int64 expire ms
//	int16 4 | int64 offset | int32 leader epoch | COMPACT_STRING metadata | int64 commit ms | tag 0: UUID topic id
//
// This is Kafka's OffsetCommitValue. Versions 0 and 2 are version 1 without the expiry time, and version 3 is the
// non-flexible form of version 4.
func (o Commit) AppendTo(b []byte) []byte {
	if o.ExpireMs != NoExpiry {
		b = wire.AppendInt16(b, offsetWithExpiry)
		b = wire.AppendInt64(b, o.Offset)
		b = wire.AppendString(b, o.Metadata)
		b = wire.AppendInt64(b, o.CommitMs)
		return wire.AppendInt64(b, o.ExpireMs)
	}
	if o.NonFlexible {
		b = wire.AppendInt16(b, offsetWithEpoch)
		b = wire.AppendInt64(b, o.Offset)
		b = wire.AppendInt32(b, o.LeaderEpoch)
		b = wire.AppendString(b, o.Metadata)
		return wire.AppendInt64(b, o.CommitMs)
	}
	b = wire.AppendInt16(b, newestOffset)
	b = wire.AppendInt64(b, o.Offset)
	b = wire.AppendInt32(b, o.LeaderEpoch)
	b = wire.AppendCompactString(b, o.Metadata)
	b = wire.AppendInt64(b, o.CommitMs)
	if o.TopicID == kafka.ZeroUUID {
		return wire.AppendTags(b)
	}
	return wire.AppendTags(b, wire.Tag{Tag: tagTopicID, Data: o.TopicID[:]})
}

// DecodeCommit reads the value of an offset's record, of any version.
//
// It fails if the version is unknown or the value is malformed.
func DecodeCommit(b []byte) (Commit, error) {
	r := wire.NewReader(b)
	version := r.Int16()
	o := Commit{LeaderEpoch: UnknownLeaderEpoch, ExpireMs: NoExpiry}
	if r.Err() == nil && (version < 0 || version > newestOffset) {
		return o, fmt.Errorf("unknown offset commit record version %d", version)
	}
	o.NonFlexible = version < offsetFlexible && version != offsetWithExpiry
	o.Offset = r.Int64()
	if version >= offsetWithEpoch {
		o.LeaderEpoch = r.Int32()
	}
	if version >= offsetFlexible {
		o.Metadata = r.CompactString()
	} else {
		o.Metadata = r.Str()
	}
	o.CommitMs = r.Int64()
	if version == offsetWithExpiry {
		o.ExpireMs = r.Int64()
	}
	if version >= offsetFlexible {
		r.Tags(func(tag uint32, data []byte) {
			if tag == tagTopicID && len(data) == len(o.TopicID) {
				copy(o.TopicID[:], data)
			}
		})
	}
	return o, r.Err()
}
