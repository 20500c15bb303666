package controller

import "tidemark/internal/metadata"

// AlterPartition asks for new in-sync sets of partitions that a broker leads. Its result is an [AlterPartitionResult].
// Only a remote controller decides it, because a single node has no followers.
type AlterPartition struct {
	BrokerID    int32
	BrokerEpoch int64
	Proposals   []ISRProposal // at most one for each partition
}

// ISRProposal is the in-sync set that a leader wants. Its epochs name the state on which the leader based it.
type ISRProposal struct {
	TopicID             metadata.UUID
	Partition           int32
	LeaderEpoch         int32
	PartitionEpoch      int32
	ISR                 []ISRMember
	LeaderRecoveryState int8
}

// ISRMember is a replica with the broker epoch of its last fetch, or -1 if that is unknown.
type ISRMember struct {
	BrokerID    int32
	BrokerEpoch int64
}

// AlterPartitionResult has one entry for each proposal, in the same order.
type AlterPartitionResult struct {
	Partitions []AlteredPartition
}

// AlteredPartition is the state of a partition after a proposal, if Err is nil.
type AlteredPartition struct {
	Err                 *Error
	Leader              int32
	LeaderEpoch         int32
	PartitionEpoch      int32
	ISR                 []int32
	LeaderRecoveryState int8
}

func (AlterPartition) decide(*decider) (any, error) {
	return nil, refuse(ErrInvalidRequest, "Changes of in-sync replicas are not supported on a single node.")
}
