package connectcheck

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
)

// The special timestamps and the isolation levels of ListOffsets.
const (
	latestOffset, earliestOffset   = -1, -2
	readUncommitted, readCommitted = 0, 1
)

type listedOffset struct {
	offset int64
	err    error
}

// listOffsets returns a result for each of the partitions.
func (c *checker) listOffsets(ctx context.Context, conn *connection, partitions []kafka.TopicPartition, timestamp int64,
	isolation int8,
) (map[kafka.TopicPartition]listedOffset, error) {
	offsets := map[kafka.TopicPartition]listedOffset{}
	if len(partitions) == 0 {
		return offsets, nil
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID, request.IsolationLevel = -1, isolation
	for _, tp := range slices.SortedFunc(slices.Values(partitions), kafka.TopicPartition.Compare) {
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != tp.Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: tp.Topic})
		}
		t := &request.Topics[len(request.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: tp.Partition,
			CurrentLeaderEpoch: c.cluster.partitions[tp].LeaderEpoch, Timestamp: timestamp})
		offsets[tp] = listedOffset{err: kerr.UnknownTopicOrPartition}
	}
	r, err := send[*kmsg.ListOffsetsResponse](ctx, conn, request)
	if err != nil {
		return nil, err
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if tp := (kafka.TopicPartition{Topic: t.Topic, Partition: p.Partition}); offsets[tp].err != nil {
				offsets[tp] = listedOffset{p.Offset, kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return offsets, nil
}

// startOffsets holds the log start offsets of the partitions that a broker leads.
type startOffsets struct {
	broker  int32
	offsets map[kafka.TopicPartition]listedOffset
	err     error
}

func (c *checker) readStartOffsets(ctx context.Context, id int32) startOffsets {
	offsets, err := c.listOffsets(ctx, c.brokers[id], c.cluster.led[id], earliestOffset, readUncommitted)
	return startOffsets{id, offsets, err}
}

// readPartitions returns the offsets of the partitions that a broker leads. A client cannot see beyond the high
// watermark, so that serves as the log end offset.
func (c *checker) readPartitions(ctx context.Context, starts startOffsets) (all []*survey.Partition) {
	id, start := starts.broker, starts.offsets
	conn, led := c.brokers[id], c.cluster.led[id]
	stable, stableErr := c.listOffsets(ctx, conn, led, latestOffset, readCommitted)
	end, endErr := c.listOffsets(ctx, conn, led, latestOffset, readUncommitted)
	if err := cmp.Or(starts.err, stableErr, endErr); err != nil {
		c.sampleFailed(err, "the offsets on broker %d were not examined", id)
		return nil
	}
	failed := map[error][]string{}
	for _, tp := range led {
		if err := cmp.Or(start[tp].err, stable[tp].err, end[tp].err); err == nil {
			all = append(all, &survey.Partition{TopicPartition: tp, Start: start[tp].offset, Stable: stable[tp].offset,
				HighWatermark: end[tp].offset, End: end[tp].offset, Undated: true})
		} else if c.question.Matches(tp.Topic) {
			failed[err] = append(failed[err], tp.String())
		}
	}
	for err, names := range failed {
		c.sampleFailed(err, "broker %d returned no offsets for %s", id, listOf(names))
	}
	return all
}
