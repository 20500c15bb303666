package pipeline

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// worker processes one partition. Those of the last topic have no output and no transactional id.
type worker struct {
	*Pipeline
	input        partition
	output, id   string
	client       *kgo.Client
	transactions int
}

func (w *worker) run(client *kgo.Client) error {
	w.client = client
	err := w.step(client, w.resume)
	for err == nil && w.ctx.Err() == nil {
		fetches := client.PollFetches(w.ctx)
		if err = fetches.Err(); err == nil && !fetches.Empty() {
			err = w.step(client, func(ctx context.Context) error { return w.process(ctx, fetches.Records()) })
		}
	}
	return err
}

// resume fences the previous client before it reads the committed offset.
func (w *worker) resume(ctx context.Context) error {
	if w.id != "" {
		if _, _, err := w.client.ProducerID(ctx); err != nil {
			return err
		}
	}
	offsets, err := committedOffsets(ctx, w.client, w.input.topic)
	if err == nil {
		w.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{
			w.input.topic: {w.input.number: kgo.NewOffset().At(offsets[w.input])}})
	}
	return err
}

// process aborts every fourth transaction, and then repeats it.
func (w *worker) process(ctx context.Context, input []*kgo.Record) (err error) {
	var output []*kgo.Record
	next := input[len(input)-1].Offset + 1
	if w.id == "" {
		var offsets kadm.Offsets
		offsets.AddOffset(w.input.topic, w.input.number, next, -1)
		err = kadm.NewClient(w.client).CommitAllOffsets(ctx, w.input.topic, offsets)
	}
	for commit := false; w.id != "" && !commit && err == nil; w.transactions++ {
		output, commit = nil, w.transactions%4 != 1
		for _, r := range input {
			output = append(output, &kgo.Record{Topic: w.output, Partition: (r.Partition + int32(r.Offset)) % Partitions,
				Value: r.Value})
		}
		err = w.transact(ctx, output, next, commit)
	}
	if err == nil {
		w.acknowledge(output, map[partition]int64{w.input: next})
	}
	return err
}

func (w *worker) transact(ctx context.Context, output []*kgo.Record, next int64, commit bool) error {
	if err := w.client.BeginTransaction(); err != nil {
		return err
	}
	if err := w.client.ProduceSync(ctx, output...).FirstErr(); err != nil {
		return err
	}
	if err := w.sendOffset(ctx, next); err != nil {
		return err
	}
	if commit && w.output == Topics[len(Topics)-1] {
		select {
		case wait := <-w.commits:
			wait()
		default:
		}
	}
	return w.client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

func (w *worker) sendOffset(ctx context.Context, next int64) error {
	id, epoch, err := w.client.ProducerID(ctx)
	if err != nil {
		return err
	}
	if w.options.TransactionVersion < 2 {
		add := kmsg.AddOffsetsToTxnRequest{TransactionalID: w.id, ProducerID: id, ProducerEpoch: epoch, Group: w.input.topic}
		if response, err := add.RequestWith(ctx, w.client); err != nil {
			return err
		} else if response.ErrorCode != 0 {
			return kerr.ErrorForCode(response.ErrorCode)
		}
	}
	request := kmsg.TxnOffsetCommitRequest{TransactionalID: w.id, ProducerID: id, ProducerEpoch: epoch,
		Group: w.input.topic, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: w.input.topic,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: w.input.number, Offset: next, LeaderEpoch: -1}}}}}
	response, err := request.RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
}

func committedOffsets(ctx context.Context, client *kgo.Client, topic string) (map[partition]int64, error) {
	fetched, err := kadm.NewClient(client).FetchOffsets(kadm.RequireStable(ctx), topic)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	offsets := map[partition]int64{}
	for number, offset := range fetched[topic] {
		offsets[partition{topic, number}] = max(offset.At, 0)
	}
	return offsets, errors.Join(err, fetched.Error())
}
