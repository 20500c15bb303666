package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// A record counts toward the group's lag until its DLQ record is replicated. A DLQ record stays pending for as long as
// a retriable error lasts, such as NOT_ENOUGH_REPLICAS or an outage of the remote storage that holds the original.
// After a leader change, the new leader writes the pending DLQ records when the group next fetches, so duplicates are
// possible. Resetting or deleting the group's offsets discards the pending DLQ records. When the lock of the last
// delivery attempt expires, offsets that hold no user record, such as transaction markers, get DLQ records too.
//
// Kafka drops a DLQ record after five attempts, and one bad record affects the rest of its batch there. Unlike Kafka, a
// broker does not check its Write permission for a partition that it leads itself.

const (
	// warnAfter is how long retries go on without a warning. It is longer than the election after a broker failure.
	warnAfter = 30 * time.Second
	// batchesPerLeader limits the batches that are being built or sent for one broker, and therefore their memory. An
	// unresponsive broker does not delay the records for other brokers.
	batchesPerLeader = 8
	// warnEvery limits the warnings about the dropped or delayed DLQ records of one group.
	warnEvery = time.Minute
)

// Broker provides the operations that the Sender needs from the local broker. Its errors wrap a *kerr.Error.
type Broker interface {
	// Create creates a topic with the default partition count and replication factor. An existing topic is not an error.
	Create(topic string, configs map[string]string) error
	// Append appends a batch to a partition, and waits until it is on all in-sync replicas.
	Append(ctx context.Context, to kafka.TopicIDPartition, batch []byte, timeout time.Duration) error
	// NoteDropped records for the operator that DLQ records of a group are lost.
	NoteDropped(group string, cause error)
}

// Options holds the dependencies of a Sender.
type Options struct {
	Image  func() *metadata.Image
	Node   func() *config.Node
	Router *coordinator.Router // nil on a single node
	// Discard drops all DLQ records. It is set if the broker does not persist the progress of share groups.
	Discard bool
	Clock   func() time.Time
	Logger  *slog.Logger
}

// Sender writes the DLQ records of one broker. It is safe for concurrent use.
type Sender struct {
	// The totals since startup. Retries counts attempts, and the others count DLQ records.
	Written, Dropped, Uncopied, Retries atomic.Int64

	o      Options
	broker Broker

	mu     locks.Mutex
	slots  map[int32]chan struct{} // by leader; see batchesPerLeader
	warned map[warning]time.Time
}

type warning struct{ group, message string }

// NewSender returns a Sender. It starts no goroutine.
func NewSender(o Options) *Sender {
	return &Sender{o: o, slots: map[int32]chan struct{}{}, warned: map[warning]time.Time{}}
}

// SetBroker sets the broker. It must be called before Send.
func (s *Sender) SetBroker(b Broker) { s.broker = b }

// sendCall is the state of one call of Send.
type sendCall struct {
	*Sender
	group  string
	source *replica.Partition
	rest   []share.DLQRange // the offsets that are neither written nor dropped yet
	topic  string           // DLQ topic used in the last attempt
}

// Send writes the DLQ records for some offsets of a partition, in order. After each batch, it calls done synchronously
// with the ranges that were written or dropped. An error means that the rest was not sent, because ctx is done or the
// records to copy are no longer on this broker.
func (s *Sender) Send(ctx context.Context, group string, source *replica.Partition, ranges []share.DLQRange,
	done func([]share.DLQRange)) error {
	if s.o.Discard {
		done(ranges)
		return nil
	}
	for x := (&sendCall{Sender: s, group: group, source: source, rest: ranges}); len(x.rest) > 0; {
		b, err := x.persist(ctx)
		if ctx.Err() != nil || errors.Is(err, errSourceMoved) {
			return cmp.Or(ctx.Err(), err)
		}
		var ended []share.DLQRange
		ended, x.rest = splitRanges(x.rest, b.records)
		if err != nil {
			x.noteDropped(ended, err)
		} else {
			s.Written.Add(b.records)
			s.Uncopied.Add(b.uncopied)
		}
		done(ended)
	}
	return nil
}

// persist writes the next batch, and retries for as long as the error is retriable. On error, the result has the number
// of records to drop: those of the batch, or all remaining ones if the topic is unusable.
func (x *sendCall) persist(ctx context.Context) (batch, error) {
	began := x.o.Clock()
	backoff := await.Backoff{Min: 20 * time.Millisecond, Max: 2 * time.Second}
	for delay := backoff.Min; ; delay = backoff.Next(delay) {
		b, err := x.attempt(ctx)
		// The topic can be created once enough brokers are back.
		retriable := kerr.IsRetriable(err) || errors.Is(err, kerr.InvalidReplicationFactor)
		switch {
		case err == nil, !retriable && b.records > 0:
			return b, err
		case !retriable, !await.Sleep(ctx, delay):
			return batch{records: count(x.rest)}, err
		case x.o.Clock().Sub(began) >= warnAfter:
			x.log("cannot write DLQ records; they stay pending", x.rest, err)
		}
		x.Retries.Add(1)
	}
}

// attempt rereads the configs and rebuilds the batch, so that waiting records use no memory and a config fix takes
// effect on the next retry.
func (x *sendCall) attempt(ctx context.Context) (batch, error) {
	image := x.o.Image()
	node := x.o.Node()
	group := node.ShareDelivery(image.Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: x.group}).Get)
	x.topic = group.DeadLetterTopic
	// The feature level is not checked here: a pending DLQ record is written at any level.
	if problem := checkTopic(image, node.DeadLetterTopics(), x.topic); problem != nil {
		return batch{}, problem
	}
	topic := image.Topic(x.topic)
	if topic == nil {
		err := x.broker.Create(x.topic, map[string]string{enableKey: "true", "message.timestamp.type": "CreateTime"})
		if image = x.o.Image(); err != nil || image.Topic(x.topic) == nil {
			return batch{}, fmt.Errorf("create the topic: %w", cmp.Or(err, error(kerr.UnknownTopicOrPartition)))
		}
		return x.attempt(ctx)
	}
	partition := x.source.ID % int32(max(topic.NumPartitions(), 1))
	var leader *metadata.Broker
	if p := topic.Partition(partition); p != nil {
		leader = image.Broker(p.Leader)
	}
	if leader == nil || leader.Fenced {
		return batch{}, fmt.Errorf("partition %d: %w", partition, kerr.LeaderNotAvailable)
	}
	leaderSlots := x.slotsFor(leader.ID)
	select {
	case leaderSlots <- struct{}{}:
		defer func() { <-leaderSlots }()
	case <-ctx.Done():
		return batch{}, ctx.Err()
	}
	b, err := x.compose(ctx, limitsOf(image, node, x.topic), group.CopyRecords)
	if err = cmp.Or(ctx.Err(), err); err != nil { // during shutdown, failed reads look like missing records
		return b, err
	}
	timeout := node.Broker().RequestTimeout
	if router := x.o.Router; router != nil && leader.ID != router.NodeID {
		return b, router.Produce(ctx, leader, topic, partition, b.bytes, timeout)
	}
	return b, x.broker.Append(ctx, kafka.TopicIDPartition{TopicID: topic.ID, Partition: partition}, b.bytes, timeout)
}

func (s *Sender) slotsFor(leader int32) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slots[leader] == nil {
		s.slots[leader] = make(chan struct{}, batchesPerLeader)
	}
	return s.slots[leader]
}

func (x *sendCall) noteDropped(ranges []share.DLQRange, cause error) {
	x.Dropped.Add(count(ranges))
	x.broker.NoteDropped(x.group, cause)
	x.log("dropped DLQ records", ranges, cause)
}

// log warns once per group, message and warnEvery, and uses the debug level otherwise.
func (x *sendCall) log(message string, ranges []share.DLQRange, cause error) {
	now := x.o.Clock()
	key := warning{x.group, message}
	level := slog.LevelDebug
	x.mu.Lock()
	if now.Sub(x.warned[key]) >= warnEvery {
		maps.DeleteFunc(x.warned, func(_ warning, at time.Time) bool { return now.Sub(at) >= warnEvery })
		level = slog.LevelWarn
		x.warned[key] = now
	}
	x.mu.Unlock()
	x.o.Logger.Log(context.Background(), level, message, "group", x.group, "topic", x.topic,
		"source", x.source.Name().String(), "first_offset", ranges[0].First, "letters", count(ranges), "error", cause)
}

func count(ranges []share.DLQRange) (n int64) {
	for _, l := range ranges {
		n += l.Last - l.First + 1
	}
	return n
}

// splitRanges splits the ranges after the first n offsets. It modifies its argument.
func splitRanges(ranges []share.DLQRange, n int64) (head, rest []share.DLQRange) {
	for len(ranges) > 0 && n > 0 {
		l := ranges[0]
		l.Last = min(l.Last, l.First+n-1)
		head = append(head, l)
		n -= l.Last - l.First + 1
		ranges[0].First = l.Last + 1
		if l.Last == ranges[0].Last {
			ranges = ranges[1:]
		}
	}
	return head, ranges
}
