package copytopic

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	produceTimeout = 10 * time.Second
	// interruptGrace is how long an interrupted copy waits for the response that makes its report exact.
	interruptGrace = 2 * time.Second
)

// producer is the state of an idempotent producer in one partition.
type producer struct {
	ID       int64 `json:"id"`
	Epoch    int16 `json:"epoch"`
	Sequence int32 `json:"sequence"` // of the next record
}

func (t *topic) newProducer(ctx context.Context) (p *producer, err error) {
	err = t.retry(ctx, func() error {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, t.client)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err == nil {
			p = &producer{ID: response.ProducerID, Epoch: response.ProducerEpoch}
		}
		return err
	})
	return p, err
}

// produce writes a batch and returns its base offset. After an error, inDoubt says that the batch may be in the log.
func (t *topic) produce(ctx context.Context, partition int32, batch []byte) (offset int64, inDoubt bool, err error) {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(interruptGrace, cancel) })()
	request := kmsg.NewPtrProduceRequest()
	request.Acks, request.TimeoutMillis = -1, int32(produceTimeout.Milliseconds())
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: t.name, TopicID: t.id,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}
	err = t.retry(ctx, func() error {
		response, err := request.RequestWith(graceful, t.leader(partition))
		if err == nil {
			offset, err = baseOffset(response)
		}
		inDoubt = inDoubt || err != nil && retriable(err) && !errors.Is(err, kerr.NotEnoughReplicas)
		return err
	})
	return offset, inDoubt, err
}

func baseOffset(response *kmsg.ProduceResponse) (int64, error) {
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return 0, errors.New("the response lacks the partition")
	}
	p := response.Topics[0].Partitions[0]
	return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
}

func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// rejectsRecords reports whether a broker objects to the content of a batch, so that it may accept a part of it.
func rejectsRecords(err error) bool {
	return tooLarge(err) || errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}
