package copytopic

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

// producer is the state of a producer in one partition.
type producer struct {
	ID       int64 `json:"id"`
	Epoch    int16 `json:"epoch"`
	Sequence int32 `json:"sequence"` // next sequence number
	// Either of these identifies the last batch that a producer without an id has sent. See [digest].
	Checksum uint32 `json:"checksum,omitempty"`
	Digest   uint32 `json:"digest,omitempty"`
}

// lowestDerivedID begins the producer ids that are derived instead of allocated. The tools that reserve the ids in a
// log ignore those.
const lowestDerivedID = 1 << 62

// withoutID is a producer that is not idempotent.
var withoutID = producer{ID: -1, Epoch: -1, Sequence: -1}

func (p producer) idempotent() bool { return p.ID >= 0 }

// after returns the state after n more records. Sequence numbers wrap around.
func (p producer) after(n int64) producer {
	if p.idempotent() {
		p.Sequence = int32((int64(p.Sequence) + n) & math.MaxInt32)
	}
	return p
}

// recordsUntil returns the number of records from the next one up to a sequence number, which must not be behind it.
func (p producer) recordsUntil(sequence int32) int64 {
	return (int64(sequence) - int64(p.Sequence)) & math.MaxInt32
}

// restarted returns the producer in its next epoch, in which a broker expects the sequence number 0.
func (p producer) restarted() *producer {
	if !p.idempotent() {
		return &p
	}
	return &producer{ID: p.ID, Epoch: p.Epoch + 1}
}

// wrote reports whether a stored batch is one of the producer's. Without an id, it knows only its last one.
func (p producer) wrote(b fetchedBatch) bool {
	if b.ProducerID != p.ID {
		return false
	}
	if p.idempotent() {
		return b.ProducerEpoch == p.Epoch
	}
	if b.CRC == p.Checksum {
		return true
	}
	sum, err := digest(b.data)
	return err == nil && sum == p.Digest && sum != 0
}

// newProducer returns an idempotent producer if the target allows that. Before Kafka 2.8, that needs its own ACL.
func (t *topic) newProducer(ctx context.Context) (producer, error) {
	p, err := t.initProducer(ctx)
	if refusesIdempotence(err) {
		t.admin.Env().Advise("warning: the target does not allow idempotent producers, so a retry may duplicate "+
			"records: %v", err)
		return withoutID, nil
	}
	return p, err
}

func (t *topic) initProducer(ctx context.Context) (p producer, err error) {
	err = t.retry(ctx, func() error {
		response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, t.admin)
		if err != nil {
			return err
		}
		p = producer{ID: response.ProducerID, Epoch: response.ProducerEpoch}
		return kerr.ErrorForCode(response.ErrorCode)
	})
	return p, err
}

func refusesIdempotence(err error) bool {
	return cli.IsUnsupported(err) || errors.Is(err, kerr.UnsupportedVersion) ||
		errors.Is(err, kerr.ClusterAuthorizationFailed)
}
