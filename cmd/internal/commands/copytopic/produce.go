package copytopic

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka/protocol"
)

const (
	produceTimeout = 10 * time.Second
	// interruptGrace is how long an interrupted copy waits for the last produce response, to report exact progress.
	interruptGrace = 2 * time.Second
)

// producer is the state of a producer in one partition.
type producer struct {
	ID       int64 `json:"id"`
	Epoch    int16 `json:"epoch"`
	Sequence int32 `json:"sequence"` // next sequence number
	// Checksum identifies the last batch that a producer without an id has sent.
	Checksum uint32 `json:"checksum,omitempty"`
}

func (p producer) idempotent() bool { return p.ID >= 0 }

// sent reports whether a stored batch is the producer's unacknowledged one.
func (p producer) sent(b fetchedBatch) bool {
	return b.ProducerID == p.ID && b.BaseSequence == p.Sequence && (p.idempotent() || b.CRC == p.Checksum)
}

// lacksIdempotence recognizes a target that gives out no producer ids. Before Kafka 2.8, they need their own ACL.
func lacksIdempotence(err error) bool {
	return cli.IsUnsupported(err) || errors.Is(err, kerr.UnsupportedVersion) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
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
// Such a batch is sent again only if search does not find it: a broker that has expired the producer, as it does at a
// restart if the timestamps are old, would accept the duplicate.
func (t *topic) produce(ctx context.Context, partition int32, batch []byte, search func() (int64, error),
) (offset int64, inDoubt bool, err error) {
	graceful, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(interruptGrace, cancel) })()
	request := protocol.SingleProduce(t.name, t.id, partition, batch, produceTimeout)
	err = t.retry(ctx, func() (err error) {
		if inDoubt {
			if offset, err = search(); err != nil || offset != notFound {
				return err
			}
		}
		response, err := request.RequestWith(graceful, t.leader(partition))
		if err == nil {
			offset, err = baseOffset(response)
		}
		inDoubt = inDoubt || err != nil && retriable(err) && !errors.Is(err, kerr.NotEnoughReplicas)
		return err
	})
	return offset, inDoubt, err
}

// notFound is the offset of a batch that is not in the log.
const notFound = -1

// findBatch returns the base offset of a producer's next batch in a range, and whether the range has other batches.
func (t *topic) findBatch(ctx context.Context, partition int32, r offsetRange, p producer,
) (offset int64, others bool, err error) {
	offset = notFound
	if r.empty() {
		return offset, false, nil
	}
	reader, err := t.connectReader(ctx)
	if err != nil {
		return offset, false, err
	}
	defer reader.Close()
	err = eachBatch(t.open(reader, partition, r), queryFor(r), func(b fetchedBatch) error {
		if offset == notFound && p.sent(b) {
			offset = b.BaseOffset
		} else {
			others = true
		}
		return nil
	})
	return offset, others, err
}

func baseOffset(response *kmsg.ProduceResponse) (int64, error) {
	if p := protocol.SingleProduceResult(response); p != nil {
		return p.BaseOffset, kerr.ErrorForCode(p.ErrorCode)
	}
	return 0, errors.New("the response lacks the partition")
}

func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// rejectsRecords reports whether the broker rejected a batch for its content, so that part of it may be accepted.
func rejectsRecords(err error) bool {
	return tooLarge(err) || errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}
