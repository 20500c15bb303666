package producer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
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
	recordOverheadMax  = 21 // maximum framing bytes per record
	lineQueue          = 256
	classKafkaTimeout  = "org.apache.kafka.common.errors.TimeoutException"
	classRecordTooLong = "org.apache.kafka.common.errors.RecordTooLargeException"
)

// sender collects records into one open batch per partition. It sends one request at a time, which keeps each partition
// in order. Its batches look like those of Kafka's producer: up to batch.size, compressed as configured, and with
// producer id and sequence if idempotent. It is not safe for concurrent use.
type sender struct {
	conf        *clientconf.Producer
	env         *cli.Env
	client      *kgo.Client
	topic       string
	clientID    string
	sync        bool // send each record at once, and return its failure
	partitioner kgo.TopicPartitioner
	meta        topicMeta
	open        map[int32]*openBatch
	firstOpen   time.Time // when the oldest open batch began
	identity    producerIdentity
	builder     record.Builder
	invalid     int          // records rejected because the topic's name is invalid
	denied      *cli.Failure // an authentication or authorization failure, which fails every record
	failed      int64        // records that were not delivered
	advised     bool         // the hint for a rejection was printed
	buffered    int64        // bytes in the open batches
	stickyBytes int64        // bytes sent since records without a key last changed their partition

	// outcome, if set, is called for every record with its position or its failure.
	outcome func(timedRecord, position, *cli.Failure)

	// Cached settings, which are needed for every record.
	batchSize, maxRequestBytes, memory int64
	linger, metadataAge                time.Duration
}

// openBatch holds the unsent records of one partition.
type openBatch struct {
	records []timedRecord
	bytes   int
}

type timedRecord struct {
	inputRecord
	timestamp int64 // Unix time in milliseconds
}

// position is where a record was appended. The offset is -1 if the broker did not report it.
type position struct {
	partition int32
	offset    int64
}

// openSender returns a sender with a client of its own, which the caller closes.
func openSender(env *cli.Env, settings cli.Properties, topic string) (*sender, error) {
	// The sender waits for each response, so it has no queues that a partitioner could adapt to.
	conf, err := clientconf.NewProducer(env, settings, "partitioner.adaptive.partitioning.enable")
	if err != nil {
		return nil, err
	}
	client, err := cli.NewClient(env, cli.Producer, settings, append(conf.RequestOptions(), kgo.RequestRetries(0))...)
	if err != nil {
		return nil, err
	}
	return newSender(env, conf, client, topic), nil
}

func newSender(env *cli.Env, conf *clientconf.Producer, client *kgo.Client, topic string) *sender {
	partitioner := kgo.StickyKeyPartitioner(nil)
	if conf.RoundRobin {
		partitioner = kgo.RoundRobinPartitioner()
	}
	s := &sender{
		conf: conf, env: env, client: client, topic: topic, clientID: conf.Text("client.id"),
		partitioner: partitioner.ForTopic(topic), open: map[int32]*openBatch{},
		batchSize: conf.Int("batch.size"), maxRequestBytes: conf.Int("max.request.size"),
		memory: conf.Int("buffer.memory"), linger: conf.Millis("linger.ms"), metadataAge: conf.Millis("metadata.max.age.ms"),
	}
	s.identity.forget()
	return s
}

// stopGrace is how long the records that were read before a signal may take to reach the broker.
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
	defer s.flush(sendCtx)
	type read struct {
		record *inputRecord
		err    error
	}
	lines := make(chan read, lineQueue)
	go func() {
		for {
			input, err := reader.next()
			select {
			case lines <- read{input, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.lingerOver():
			s.flush(sendCtx)
		case line := <-lines:
			if errors.Is(line.err, io.EOF) {
				return nil
			}
			if line.err != nil {
				return line.err
			}
			if err := s.send(sendCtx, *line.record); err != nil {
				return err
			}
		}
	}
}

// lingerOver fires when the oldest open batch has waited long enough.
func (s *sender) lingerOver() <-chan time.Time {
	if len(s.open) == 0 {
		return nil
	}
	return time.After(time.Until(s.firstOpen.Add(s.linger)))
}

// send adds a record with the current time.
func (s *sender) send(ctx context.Context, r inputRecord) error {
	return s.add(ctx, timedRecord{r, s.env.Now().UnixMilli()})
}

// add appends a record to the batch of its partition. If the record does not fit, that batch is sent first. The batch
// is sent at once if it is then full, or if the producer does not linger.
//
// Records without a key stay on one partition until about batch.size bytes have gone there, as with Kafka's sticky
// partitioner.
func (s *sender) add(ctx context.Context, timed timedRecord) error {
	r := timed.inputRecord
	if f := s.tooLarge(timed); f != nil {
		return s.reportFailed(timed, f)
	}
	if f := s.ensureMetadata(ctx); f != nil {
		return s.reportFailed(timed, f)
	}
	if s.conf.Bool("partitioner.ignore.keys") {
		r.key = nil // r only picks the partition from here on
	}
	if s.keyless(r) && len(s.open) == 0 && s.stickyBytes >= s.batchSize {
		s.changePartition()
	}
	partition := s.partition(r)
	if s.conf.Has("transactional.id") {
		return cli.Fail("java.lang.IllegalStateException", "Cannot add partition %s-%d to transaction before completing "+
			"a call to initTransactions", s.topic, partition)
	}
	if s.buffered+int64(timed.maxSize()) > s.memory {
		s.flush(ctx)
	}
	batch := s.open[partition]
	size := timed.size(batch)
	if batch != nil && int64(batch.bytes+size) > s.batchSize {
		if err := s.finish(ctx, partition); err != nil {
			return err
		}
		if s.keyless(r) {
			s.changePartition()
			partition = s.partition(r)
		}
		batch = s.open[partition]
		size = timed.size(batch)
	}
	if batch == nil {
		batch = &openBatch{bytes: record.HeaderSize}
		if len(s.open) == 0 {
			s.firstOpen = time.Now()
		}
		s.open[partition] = batch
	}
	batch.records = append(batch.records, timed)
	batch.bytes += size
	s.buffered += int64(size)
	if s.sync || int64(batch.bytes) >= s.batchSize || s.linger == 0 {
		return s.finish(ctx, partition)
	}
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

// keyless reports whether the sticky partitioner chooses the partition of r. It is false for the round-robin
// partitioner, which has no OnNewBatch method.
func (s *sender) keyless(r inputRecord) bool {
	_, ok := s.partitioner.(interface{ OnNewBatch() })
	return ok && r.key == nil
}

func (s *sender) changePartition() {
	s.partitioner.(interface{ OnNewBatch() }).OnNewBatch()
	s.stickyBytes = 0
}

func (s *sender) partition(r inputRecord) int32 {
	ids := s.meta.ids
	return ids[s.partitioner.Partition(&kgo.Record{Topic: s.topic, Key: r.key, Value: r.value}, len(ids))]
}

// flush sends all open batches and logs any errors.
func (s *sender) flush(ctx context.Context) {
	for _, partition := range slices.Sorted(maps.Keys(s.open)) {
		_ = s.finish(ctx, partition) // fails only with --sync, which leaves no open batches
	}
}

// finish sends the open batch of a partition.
func (s *sender) finish(ctx context.Context, partition int32) error {
	batch := s.open[partition]
	delete(s.open, partition)
	s.buffered -= int64(batch.bytes - record.HeaderSize)
	s.stickyBytes += int64(batch.bytes)
	return s.deliver(ctx, partition, batch.records)
}

// reportDelivered reports the records of a batch that was appended at the given position.
func (s *sender) reportDelivered(records []timedRecord, at position) {
	if s.outcome == nil {
		return
	}
	for _, r := range records {
		s.outcome(r, at, nil)
		if at.offset >= 0 {
			at.offset++
		}
	}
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

// size returns the bytes that the record adds to a batch.
func (r timedRecord) size(batch *openBatch) int {
	timestampDelta, offsetDelta := int64(0), 0
	if batch != nil {
		timestampDelta, offsetDelta = r.timestamp-batch.records[0].timestamp, len(batch.records)
	}
	n := 1 + wire.SizeVarlong(timestampDelta) + wire.SizeVarlong(int64(offsetDelta)) + r.bodySize()
	return wire.SizeVarlong(int64(n)) + n
}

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
