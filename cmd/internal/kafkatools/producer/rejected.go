package producer

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/record"
)

// isRejection reports whether the broker has refused a batch for its content, so that other batches may succeed.
func isRejection(err error) bool {
	return isTooLarge(err) || errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// narrowDown sends the failed records of each partition again in halves, until it has found the batch with an invalid
// record, or the single record that is too large.
func (s *sender) narrowDown(ctx context.Context, rejected failedRecords) error {
	groups := rejected.byPartition()
	for _, partition := range slices.Sorted(maps.Keys(groups)) {
		records, cause := groups[partition].records(), groups[partition][0].err
		size := int64(record.HeaderSize)
		for _, r := range records {
			size += r.maxSizeInBatch()
		}
		var err error
		switch half := len(records) / 2; {
		case half > 0 && (isTooLarge(cause) || size > s.batchSize):
			err = cmp.Or(s.deliver(ctx, records[:half]), s.deliver(ctx, records[half:]))
		case isTooLarge(cause):
			err = s.allFailed(records, produceFailure(cause))
		default:
			err = s.explainInvalid(ctx, partition, records, cause)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// explainInvalid sends a rejected batch once more in a request of its own, because the library drops the part of the
// response that says which records are invalid, and why.
func (s *sender) explainInvalid(ctx context.Context, partition int32, records []timedRecord, cause error) error {
	response := s.sendBatch(ctx, partition, records)
	switch {
	case response != nil && response.ErrorCode == 0: // the invalid record was in another batch
		for i, r := range records {
			s.reportDelivered(r, position{partition, response.BaseOffset + int64(i)})
		}
		return nil
	case response != nil && isRejection(kerr.ErrorForCode(response.ErrorCode)):
		return s.reportRejected(records, response)
	}
	return s.allFailed(records, produceFailure(cause))
}

// sendBatch returns nil if there is no response.
func (s *sender) sendBatch(ctx context.Context, partition int32, records []timedRecord,
) *kmsg.ProduceResponseTopicPartition {
	if code, err := s.fetchMetadata(ctx); code != 0 || err != nil {
		return nil
	}
	var builder record.Builder
	options := record.DefaultBuilderOptions()
	options.Codec, _ = record.ParseCodec(s.conf.Text("compression.type"))
	builder.Reset(options)
	for _, r := range records {
		if err := builder.Append(r.timestamp, r.key, r.value, r.headers); err != nil {
			return nil
		}
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = s.conf.Acks, int32(s.conf.Int("request.timeout.ms"))
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: s.topic, TopicID: s.meta.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: builder.Bytes()}}}}
	response, err := request.RequestWith(ctx, s.client.Broker(int(s.meta.leaders[partition])))
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil
	}
	return &response.Topics[0].Partitions[0]
}

// reportRejected reports the records of a rejected batch. The response may identify the invalid ones.
func (s *sender) reportRejected(records []timedRecord, resp *kmsg.ProduceResponseTopicPartition) error {
	batchFailure := cli.APIFailure(resp.ErrorCode, resp.ErrorMessage)
	if len(resp.ErrorRecords) == 0 {
		return s.allFailed(records, batchFailure)
	}
	byIndex := map[int]*cli.Failure{}
	for _, e := range resp.ErrorRecords {
		f := *batchFailure
		if len(resp.ErrorRecords) > 1 {
			f = *cli.APIFailure(kerr.InvalidRecord.Code, &batchFailure.Message)
		}
		if e.ErrorMessage != nil {
			f.Message = *e.ErrorMessage
		}
		byIndex[int(e.RelativeOffset)] = &f
	}
	for i, r := range records {
		f := byIndex[i]
		if f == nil {
			f = cli.Fail(cli.ClassKafkaException, "Failed to append record because it was part of a batch which had one more "+
				"more invalid records")
		}
		if err := s.reportFailed(r, f); err != nil {
			return err
		}
	}
	return nil
}
