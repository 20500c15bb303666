package producer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/clientconf"
	"tidemark/internal/human"
	"tidemark/internal/kafka/wire"
	"tidemark/record"
)

const (
	producerLogger     = "org.apache.kafka.clients.producer.internals.ErrorLoggingCallback"
	senderLogger       = "org.apache.kafka.clients.producer.internals.Sender"
	recordOverheadMax  = 21      // maximum framing bytes per record
	maxPendingBytes    = 4 << 20 // enough to keep the library's pipeline full for many round trips
	chunkQueue         = 64      // chunks of input that wait for the sender
	classKafkaTimeout  = "org.apache.kafka.common.errors.TimeoutException"
	classRecordTooLong = "org.apache.kafka.common.errors.RecordTooLargeException"
)

// sender collects records, and hands them to the client library when they fill a batch or have lingered. It is not safe
// for concurrent use.
type sender struct {
	conf     *clientconf.Producer
	env      *cli.Env
	client   *kgo.Client // for the requests that the library's producer does not make
	topic    string
	clientID string
	sync     bool // send each record at once, and return its failure
	meta     topicMeta
	invalid  int          // records rejected because the topic's name is invalid
	denied   *cli.Failure // an authentication or authorization failure, which fails every record
	failed   int64        // records that were not delivered
	advised  bool         // the hint for a rejection was printed

	open    func(...kgo.Opt) (*kgo.Client, error)
	batcher *batcher // nil until needed; see batcherFor
	unacked *unackedWrites

	pending      []timedRecord
	pendingBytes int64     // an upper bound for the size of pending in a batch
	firstPending time.Time // when the oldest pending record was added

	// outcome, if set, is called for every record with its position or its failure.
	outcome func(timedRecord, position, *cli.Failure)

	// Cached settings, which are needed for every record.
	batchSize, maxRequestBytes, memory, pendingLimit int64
	linger, deliveryTimeout                          time.Duration
	transactional                                    bool
}

type timedRecord struct {
	inputRecord
	timestamp int64 // Unix time in milliseconds
	partition int32 // of the last attempt, or noPartition
}

// position is where a record was appended. The offset is -1 if the broker did not report it.
type position struct {
	partition int32
	offset    int64
}

// openSender returns a sender with clients of its own. The caller closes it.
func openSender(env *cli.Env, settings cli.Properties, topic string) (*sender, error) {
	conf, err := clientconf.NewProducer(env, settings)
	if err != nil {
		return nil, err
	}
	env = new(*env.ForCluster())
	unacked := newUnackedWrites(env, conf, topic)
	if conf.Acks == 0 {
		env.WrapConn = unacked.wrap
	}
	options := append(conf.Options(), conf.RetryPause(), kgo.RecordPartitioner(resendPartitioner{conf.Partitioner()}))
	if !conf.Idempotent { // otherwise a batch could be appended after an earlier one has failed
		options = append(options, kgo.MaxProduceRequestsInflightPerBroker(1))
	}
	open := func(more ...kgo.Opt) (*kgo.Client, error) {
		return cli.NewClient(env, cli.Producer, settings, slices.Concat(options, more)...)
	}
	client, err := open(kgo.RequestRetries(0))
	if err != nil {
		return nil, err
	}
	s := newSender(env, conf, client, topic)
	s.open, s.unacked = open, unacked
	return s, nil
}

func newSender(env *cli.Env, conf *clientconf.Producer, client *kgo.Client, topic string) *sender {
	s := &sender{
		conf: conf, env: env, client: client, topic: topic, clientID: conf.Text("client.id"),
		batchSize: conf.Int("batch.size"), maxRequestBytes: conf.Int("max.request.size"),
		memory: conf.Int("buffer.memory"), linger: conf.Millis("linger.ms"),
		deliveryTimeout: conf.Millis("delivery.timeout.ms"), transactional: conf.Has("transactional.id"),
	}
	s.pendingLimit = min(s.memory, max(maxPendingBytes, s.batchSize))
	// The library cannot keep to a tiny size. With acks=0, no response would say that a batch is too large.
	if s.batchSize < clientconf.SmallestBatch || conf.Acks == 0 {
		s.pendingLimit = min(s.memory, s.batchSize)
	}
	return s
}

func (s *sender) close() {
	s.client.Close()
	if s.batcher != nil && !s.batcher.isClosed() {
		s.batcher.client.Close()
	}
}

// stopGrace is how long the records that were added before a signal may take to reach the broker.
const stopGrace = 5 * time.Second

// withGrace returns a context that ends stopGrace after ctx does. If no broker can be reached, it ends together with
// ctx.
func withGrace(ctx context.Context) (context.Context, func()) {
	longer, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, func() {
		if cli.ConnectFailure(ctx) != nil {
			cancel(cli.ErrCannotConnect)
		}
		time.AfterFunc(stopGrace, func() { cancel(nil) })
	})
	return longer, func() {
		detach()
		cancel(nil)
	}
}

// sendAll sends every record of the input. It returns the reader's error or, with --sync, the first send error. Other
// send errors are logged.
func (s *sender) sendAll(ctx context.Context, reader *lineReader) error {
	sendCtx, cancel := withGrace(ctx)
	defer cancel()
	defer s.finish(sendCtx)
	chunks := make(chan inputChunk, chunkQueue)
	go reader.readChunks(ctx, chunks)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.lingerOver():
			s.flush(sendCtx)
		case chunk := <-chunks:
			if err := s.sendChunk(ctx, sendCtx, chunk); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
			if len(chunks) == 0 && s.pendingBytes >= s.batchSize {
				s.flush(sendCtx)
			}
		}
	}
}

// sendChunk adds the records of a chunk until ctx ends, and then returns the error that ends the input.
func (s *sender) sendChunk(ctx, sendCtx context.Context, chunk inputChunk) error {
	now := s.env.Now().UnixMilli()
	for _, r := range chunk.records {
		if ctx.Err() != nil {
			return nil
		}
		if err := s.add(sendCtx, timedRecord{r, now, noPartition}); err != nil {
			return err
		}
		if s.sync {
			now = s.env.Now().UnixMilli()
		}
	}
	long, ok := errors.AsType[*longLineError](chunk.err)
	if !ok {
		return chunk.err
	}
	f := cli.Fail(classRecordTooLong, "%s, which is larger than %d, the value of the max.request.size configuration.",
		long, s.maxRequestBytes)
	if s.sync {
		return cli.ExecutionFailure(f)
	}
	s.failed++
	s.env.Log("ERROR", producerLogger, fmt.Sprintf("Error when sending message to topic %s with error:", s.topic))
	fmt.Fprint(s.env.Stderr, f.Trace())
	return nil
}

// lingerOver fires when the oldest pending record has waited long enough.
func (s *sender) lingerOver() <-chan time.Time {
	if len(s.pending) == 0 {
		return nil
	}
	return time.After(time.Until(s.firstPending.Add(s.linger)))
}

// send adds a record with the current time.
func (s *sender) send(ctx context.Context, r inputRecord) error {
	return s.add(ctx, timedRecord{r, s.env.Now().UnixMilli(), noPartition})
}

// add queues a record for the next flush. If the record does not fit, the earlier ones are sent first.
func (s *sender) add(ctx context.Context, r timedRecord) error {
	if f := s.tooLarge(r); f != nil {
		return s.reportFailed(r, f)
	}
	if f := s.ensureMetadata(ctx); f != nil {
		return s.reportFailed(r, f)
	}
	if s.transactional {
		partition := kgo.StickyKeyPartitioner(nil).ForTopic(s.topic).Partition(&kgo.Record{Key: r.key}, len(s.meta.leaders))
		return cli.Fail("java.lang.IllegalStateException", "Cannot add partition %s-%d to transaction before completing "+
			"a call to initTransactions", s.topic, partition)
	}
	if s.sync {
		return s.deliver(ctx, []timedRecord{r})
	}
	size := r.maxSizeInBatch()
	if s.pendingBytes+size > s.pendingLimit {
		s.flush(ctx)
	}
	if len(s.pending) == 0 {
		s.firstPending, s.pendingBytes = time.Now(), record.HeaderSize
	}
	s.pending = append(s.pending, r)
	s.pendingBytes += size
	return nil
}

func (s *sender) tooLarge(r timedRecord) *cli.Failure {
	switch size := int64(r.maxSize()); {
	case size > s.maxRequestBytes:
		return cli.Fail(classRecordTooLong, "The message is %d bytes when serialized which is larger than %d, which is "+
			"the value of the max.request.size configuration.", size, s.maxRequestBytes)
	case size > s.memory:
		return cli.Fail(classRecordTooLong, "The message is %d bytes when serialized which is larger than the total "+
			"memory buffer you have configured with the buffer.memory configuration.", size)
	}
	return nil
}

// flush sends the pending records and logs any errors.
func (s *sender) flush(ctx context.Context) {
	_ = s.deliver(ctx, s.pending) // fails only with --sync, which leaves no records pending
	s.pending, s.pendingBytes = s.pending[:0], 0
}

// finish sends the pending records, and waits until it is known whether any were lost.
func (s *sender) finish(ctx context.Context) {
	s.flush(ctx)
	s.unacked.confirmAll(ctx)
}

// exitStatus is like reportLosses, but also covers the records that were lost with acks=0, whose number is unknown.
func (s *sender) exitStatus(failed int64) int {
	status := reportLosses(s.env, failed)
	if s.unacked.lost.Load() {
		s.env.Advise("records may be missing, because a broker has rejected a request or a connection has failed; to see " +
			"which records fail and why, use acks=1 or acks=all")
		return 1
	}
	return status
}

func (s *sender) reportDelivered(r timedRecord, at position) {
	if s.outcome == nil {
		return
	}
	if s.conf.Acks == 0 {
		at.offset = -1
	}
	s.outcome(r, at, nil)
}

// reportFailed handles a record that could not be sent. With --sync it returns an error, and otherwise it logs one.
func (s *sender) reportFailed(r timedRecord, f *cli.Failure) error {
	s.failed++
	if !s.advised && (f.Code == kerr.ClusterAuthorizationFailed.Code || f.Code == kerr.TopicAuthorizationFailed.Code) {
		s.advised = true
		s.env.Advise("this client may not write to %s: the broker is read-only, or no ACL allows it", s.topic)
	}
	if s.outcome != nil {
		s.outcome(r, position{}, f)
		return nil
	}
	if s.sync {
		return cli.ExecutionFailure(f)
	}
	key := "null"
	if r.key != nil {
		key = fmt.Sprintf("%d bytes", len(r.key))
	}
	value := "null"
	if r.value != nil {
		value = fmt.Sprintf("%d bytes", len(r.value))
	}
	s.env.Log("ERROR", producerLogger, fmt.Sprintf("Error when sending message to topic %s with key: %s, value: %s "+
		"with error:", s.topic, key, value))
	fmt.Fprint(s.env.Stderr, f.Trace())
	return nil
}

// reportLosses prints how many records were not delivered, and returns the exit status.
// Kafka's producers exit with 0 even if all records fail.
func reportLosses(env *cli.Env, failed int64) (status int) {
	if failed == 0 {
		return 0
	}
	env.Advise("%s could not be delivered", human.TerminalStyle.Count(failed, "record"))
	return 1
}

// maxSize returns the upper bound that Kafka's producer uses for the size of a batch with only this record.
func (r timedRecord) maxSize() int { return record.HeaderSize + recordOverheadMax + r.bodySize() }

// maxSizeInBatch returns an upper bound for the bytes that the record adds to a batch.
func (r timedRecord) maxSizeInBatch() int64 { return int64(recordOverheadMax + r.bodySize()) }

func (r timedRecord) bodySize() int {
	n := fieldSize(r.key) + fieldSize(r.value) + wire.SizeVarlong(int64(len(r.headers)))
	for _, h := range r.headers {
		n += fieldSize(h.Key) + fieldSize(h.Value)
	}
	return n
}

func fieldSize(b []byte) int {
	if b == nil {
		return 1
	}
	return wire.SizeVarlong(int64(len(b))) + len(b)
}
