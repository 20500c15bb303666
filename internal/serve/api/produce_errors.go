package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/validation"
	"tidemark/record"
)

// describeRejection adds the details that Kafka sends for a rejected batch. Most errors have only a code.
func describeRejection(result *protocol.ProducePartitionResponse, err error) {
	switch result.ErrorCode { // Kafka's ReplicaManager.appendToLocalLog omits the log start offset for these errors
	case kerr.CorruptMessage.Code, kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code,
		kerr.NotLeaderForPartition.Code, kerr.KafkaStorageError.Code, kerr.UnknownTopicOrPartition.Code:
		result.LogStartOffset = -1
	}
	result.ErrorMessage = ownText(err)
	var rejected *commitlog.AppendError
	if !errors.As(err, &rejected) {
		return
	}
	if rejected.OnWire {
		text := rejected.Text
		result.ErrorMessage = &text
	}
	for _, r := range rejected.RecordErrors {
		text := r.Message
		result.RecordErrors = append(result.RecordErrors, protocol.RecordError{BatchIndex: r.BatchIndex, Message: &text})
	}
}

// singleBatch returns the one magic-2 batch that a produce request holds for a partition. The message sets of version 0
// to 2 are converted to a batch. If a set holds no complete message, it returns nil and no error.
func (a *API) singleBatch(records []byte, version int16) ([]byte, error) {
	if version >= firstBatchVersion {
		return validation.SingleBatch(records, version)
	}
	n, err := checkMessageSet(records)
	if n == 0 || err != nil {
		return nil, err
	}
	if h, entry, _, err := record.NextEntry(records); err == nil && h.Magic > 1 {
		return entry, nil
	}
	o := record.DefaultBuilderOptions()
	o.Codec = record.SetCodec(records)
	began := a.Clock()
	batch, err := record.UpConvert(records, o, record.IterOptions{Memory: a.Memory, Strict: true,
		MaxBytes: min(a.maxDecompressionBytes(), record.DefaultMaxBytes)})
	a.countConversion(kmsg.Produce, len(batch), began)
	if err != nil {
		return nil, rejectedMessageSet(err)
	}
	return batch, nil
}

// checkMessageSet counts the complete messages of a set. All must be of one magic, and a compressed one must be alone.
//
// The rules are those of LogValidator in Kafka 3.9.
func checkMessageSet(set []byte) (n int, err error) {
	var magic int8
	compressed := false
	for ; ; n++ {
		h, _, rest, err := record.NextEntry(set)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return n, rejectedMessageSet(err)
		}
		if n == 0 {
			magic = h.Magic
		}
		if h.Magic != magic {
			return n, &commitlog.AppendError{Reason: commitlog.ErrInvalidRecord, Text: "messages of several magics in a set"}
		}
		compressed = compressed || h.Codec() != record.None
		set = rest
	}
	if n > 1 && (compressed || magic > 1) {
		return n, &commitlog.AppendError{Reason: commitlog.ErrInvalidRecord, Text: "more than a compressed message in a set"}
	}
	return n, nil
}

// rejectedMessageSet returns the error for a message set that cannot be converted.
func rejectedMessageSet(err error) error {
	reason := commitlog.ErrInvalidRecord
	var corrupt *record.CorruptError
	var codec *record.CodecError
	switch {
	case errors.As(err, &corrupt):
		reason = commitlog.ErrCorruptMessage
	case errors.Is(err, record.ErrTooLarge):
		reason = commitlog.ErrMessageTooLarge
	case errors.As(err, &codec):
		reason = commitlog.ErrUndecodable
	}
	return &commitlog.AppendError{Reason: reason, Text: err.Error()}
}
