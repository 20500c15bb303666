//go:build linux && oracle

package power

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// application is a transactional producer. Its nth transaction writes one record to each of its partitions, and commits
// the offset n.
type application struct {
	id          string // the transactional id and the group
	partitions  []partition
	oldProtocol bool // transaction version 1, in which consecutive transactions share an epoch
	abandoned   bool // it does not restart, so the broker alone must end its last transaction
}

var applications = []application{
	{id: "orders-only", partitions: []partition{{orders, 0}, {orders, 1}}},
	{id: "audit-first", partitions: []partition{{audit, 0}, {orders, 0}}},
	{id: "audit-only", partitions: []partition{{audit, 0}, {audit, 1}}},
	{id: "old-protocol", partitions: []partition{{orders, 1}, {audit, 1}}, oldProtocol: true},
	{id: "abandoned", partitions: []partition{{orders, 0}, {audit, 1}}, abandoned: true},
}

// aborts reports whether the applications abort their nth transaction.
func aborts(n int) bool { return n%3 == 0 }

func (a application) options() []kgo.Opt {
	// A long timeout cannot hide a transaction that the producer's restart has failed to end.
	timeout := 15 * time.Minute
	if a.abandoned {
		timeout = 15 * time.Second
	}
	options := []kgo.Opt{kgo.TransactionalID(a.id), kgo.TransactionTimeout(timeout)}
	if a.oldProtocol {
		options = append(options, kgo.MaxVersions(kversion.V3_7_0()))
	}
	return options
}

// write begins the nth transaction and writes its records, and its offset for the input partition.
func (a application) write(ctx context.Context, client *kgo.Client, n int, input partition) error {
	if err := client.BeginTransaction(); err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	for _, p := range a.partitions {
		if err := client.ProduceSync(ctx, p.record(keyOf(a.id, n), 1500)).FirstErr(); err != nil {
			return fmt.Errorf("produce to %v: %w", p, err)
		}
	}
	if err := retry(ctx, func() error { return a.sendOffset(ctx, client, input, n) }); err != nil {
		return fmt.Errorf("send the offset: %w", err)
	}
	return nil
}

// sendOffset builds the requests itself, because the client sends only the offsets that it has consumed.
func (a application) sendOffset(ctx context.Context, client *kgo.Client, input partition, offset int) error {
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	if a.oldProtocol {
		add := kmsg.AddOffsetsToTxnRequest{TransactionalID: a.id, Group: a.id, ProducerID: id, ProducerEpoch: epoch}
		response, err := add.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return err
		}
	}
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: a.id, Group: a.id, ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: input.topic,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: input.index, Offset: int64(offset), LeaderEpoch: -1},
			},
		}},
	}
	response, err := commit.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}
