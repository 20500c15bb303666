package producerstate

import (
	"fmt"
	"math"
)

// location identifies a rejected append in error messages.
type location struct {
	Topic      string
	Partition  int32
	ProducerID int64
	Offset     int64 // base offset that the batch would have been assigned
}

func (p location) partition() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// OutOfOrderSequenceError reports a batch whose sequence number does not follow the producer's last one.
type OutOfOrderSequenceError struct {
	location
	Sequence     int32 // base sequence of the rejected batch
	LastSequence int32 // last accepted sequence number, or NoSequence
	Epoch        int16
	KnownEpoch   int16
}

// Error returns Kafka's text, including its missing space.
func (e *OutOfOrderSequenceError) Error() string {
	if e.Epoch != e.KnownEpoch {
		return fmt.Sprintf("Invalid sequence number for new epoch of producer %dat offset %d in partition %s: "+
			"%d (request epoch), %d (seq. number), %d (current producer epoch)",
			e.ProducerID, e.Offset, e.partition(), e.Epoch, e.Sequence, e.KnownEpoch)
	}
	return fmt.Sprintf("Out of order sequence number for producer %d at offset %d in partition %s: "+
		"%d (incoming seq. number), %d (current end sequence number)",
		e.ProducerID, e.Offset, e.partition(), e.Sequence, e.LastSequence)
}

// InvalidProducerEpochError reports a batch or marker with an old epoch.
type InvalidProducerEpochError struct {
	location
	Epoch              int16
	KnownEpoch         int16
	TransactionVersion int16 // the marker's transaction version, or -1 for a data batch
}

// Error returns Kafka's text.
func (e *InvalidProducerEpochError) Error() string {
	sign := "<"
	if e.TransactionVersion >= txnV2 {
		sign = "<="
	}
	return fmt.Sprintf("Epoch of producer %d at offset %d in %s is %d, which is %s the last seen epoch %d (TV%d)",
		e.ProducerID, e.Offset, e.partition(), e.Epoch, sign, e.KnownEpoch, e.TransactionVersion)
}

// InvalidTxnStateError reports a non-transactional batch from a producer with an open transaction.
type InvalidTxnStateError struct {
	location
}

// Error returns Kafka's text. Kafka tracks the segment and position of transactional batches only.
func (e *InvalidTxnStateError) Error() string {
	return fmt.Sprintf("Expected transactional write from producer %d at offset (offset=%d, segment=[-1:-1]) "+
		"in partition %s",
		e.ProducerID, e.Offset, e.partition())
}

// TransactionCoordinatorFencedError reports a marker with an old coordinator epoch.
type TransactionCoordinatorFencedError struct {
	location
	Epoch      int32
	KnownEpoch int32
}

// Error returns Kafka's text.
func (e *TransactionCoordinatorFencedError) Error() string {
	return fmt.Sprintf("Invalid coordinator epoch for producerId %d at offset %d in partition %s: "+
		"%d (zombie), %d (current)",
		e.ProducerID, e.Offset, e.partition(), e.Epoch, e.KnownEpoch)
}

// CorruptSnapshotError reports a snapshot that cannot be used.
type CorruptSnapshotError struct {
	Name   string // path; "" when decoded from memory
	Reason string
}

func (e *CorruptSnapshotError) Error() string {
	if e.Name == "" {
		return "corrupt producer snapshot: " + e.Reason
	}
	return fmt.Sprintf("corrupt producer snapshot %s: %s", e.Name, e.Reason)
}

const (
	txnV2       = 2 // transaction version from which markers carry a bumped epoch
	unknownTV   = -1
	maxEpoch    = math.MaxInt16
	maxSequence = math.MaxInt32
)
