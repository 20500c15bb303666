package tier

import (
	"fmt"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
)

// MetadataTopic lists the remote segments of a cluster.
const MetadataTopic = "__remote_log_metadata"

// TakeoverEpochs is how far a cluster that takes over a partition raises the leader epoch above the highest one in the
// bucket. It covers the epochs that clients have seen but that never reached the bucket: a client ignores a leader with
// a lower one.
const TakeoverEpochs = 1000

// PartitionID identifies a partition. The topic id distinguishes it from an earlier topic with the same name.
type PartitionID struct {
	Topic     string
	TopicID   kafka.UUID
	Partition int32
}

// String returns "topic-partition".
func (p PartitionID) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// State is the lifecycle state of a remote segment. A segment may be read only in state CopyFinished.
type State int8

// The states, with their values in the remote log metadata topic.
const (
	CopyStarted State = iota
	CopyFinished
	DeleteStarted
	DeleteFinished
)

// Segment is the metadata of one remote segment. Its slices must not be modified.
//
// Kafka's equivalent is RemoteLogSegmentMetadata.
type Segment struct {
	Partition   PartitionID
	ID          kafka.UUID // random; each upload attempt gets a new id
	StartOffset int64
	EndOffset   int64 // the base offset of the next segment − 1
	SizeBytes   int32 // size of the .log file
	// MaxTimestamp is in ms. It is the modification time of the file if no record has a timestamp.
	MaxTimestamp int64
	// Epochs gives the first offset of each leader epoch in the segment, in ascending order.
	Epochs []checkpoint.EpochEntry
	// NoAborts means that the transaction index is empty. Kafka before 4.0 never sets it.
	NoAborts bool

	State          State
	BrokerID       int32 // broker that made the last state change
	EventTimestamp int64 // time of the last state change, in ms
	// Custom is the segment's custom metadata, or nil. It can override the object keys.
	Custom []byte
}
