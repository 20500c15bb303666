package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/clusterlog"
	"tidemark/internal/storage/batchlog"
	"tidemark/record"
)

const fetchBytes = 8 << 20

// errEmptyFetch does not imply the end of the log. A broker responds without records while it waits for object storage,
// for memory or for a quota, and while the high watermark of a new leader catches up. The response is the same
// if the log ends in an offset gap.
var errEmptyFetch = errors.New("the broker returns no records; if they are in object storage, that may be slow or " +
	"down, or else the log may end in an offset gap")

// fetchedBatch is a batch as the broker stores it.
type fetchedBatch struct {
	record.Header
	data []byte
	skip bool // a control batch, or an aborted one with read_committed
}

// eachBatch calls visit for every batch in an offset range. It sends raw fetch requests, because a consumer cannot
// detect the end of the range if the last offsets belong to aborted or compacted records.
func (t *topic) eachBatch(ctx context.Context, partition int32, r offsetRange, readCommitted bool,
	visit func(fetchedBatch) error) error {
	for !r.empty() {
		var batches []fetchedBatch
		if err := t.retry(ctx, func() (err error) {
			batches, err = t.fetchUnlessGap(ctx, partition, r, readCommitted)
			return err
		}); err != nil {
			return fmt.Errorf("fetch offset %d: %w", r.start, err)
		}
		if len(batches) == 0 {
			t.advise("%s-%d: the log ends in an offset gap: %v hold no records", t.name, partition, r)
			return nil
		}
		for _, b := range batches {
			if err := visit(b); err != nil {
				return err
			}
			if r.start = b.NextOffset(); r.empty() {
				break
			}
		}
	}
	return nil
}

// fetch returns at least one batch, or an error.
func (t *topic) fetch(ctx context.Context, partition int32, offset int64, readCommitted bool) ([]fetchedBatch, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, offset, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.MinBytes, request.MaxWaitMillis = fetchBytes, 1, 500
	request.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id,
		Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	if readCommitted {
		request.IsolationLevel = 1
	}
	response, err := request.RequestWith(ctx, t.leader(partition))
	if err != nil {
		return nil, err
	}
	if len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return nil, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errEmptyFetch)
	}
	fetched := response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
		return nil, err
	}
	if len(fetched.RecordBatches) == 0 && response.ThrottleMillis == 0 && fetched.PreferredReadReplica < 0 {
		if readCommitted && fetched.LastStableOffset >= 0 {
			return nil, emptyResponse{fetched.LastStableOffset}
		}
		return nil, emptyResponse{fetched.HighWatermark}
	}
	batches, err := splitBatches(fetched.RecordBatches, offset, fetched.AbortedTransactions)
	if len(batches) == 0 {
		return nil, cmp.Or(err, errEmptyFetch)
	}
	return batches, nil // the next fetch starts at a corrupt batch, and reports it
}

type abortedTxn = kmsg.FetchResponseTopicPartitionAbortedTransaction

// splitBatches returns the batches that end at or after offset, up to the first one that is incomplete or corrupt.
func splitBatches(data []byte, offset int64, aborted []abortedTxn) (batches []fetchedBatch, _ error) {
	filter := clusterlog.NewAbortFilter(aborted)
	for b, err := range batchlog.Split(data) {
		if err != nil {
			return batches, kerr.CorruptMessage
		}
		h := b.Header
		if skip := filter.Aborted(&h) || h.IsControl(); h.LastOffset >= offset {
			batches = append(batches, fetchedBatch{h, b.Bytes, skip})
		}
	}
	return batches, nil
}
