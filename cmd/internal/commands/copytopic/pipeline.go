package copytopic

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
)

const (
	produceTimeout = 10 * time.Second
	// interruptGrace is how long an interrupted copy waits for its produce responses, to report exact progress.
	interruptGrace = 2 * time.Second
	// From flushBytes on, a request takes no batch of a further partition, and a write no further request.
	flushBytes = 256 << 10
	// maxInFlight limits the requests without a response.
	maxInFlight = 4096
)

var errNotSent = errors.New("the batch was not sent")

// A pipeline is one connection to a leader. It sends the batches of each partition in order, without waiting for
// responses, and lets partitions share requests. It fails for good with its connection, because a broker that has
// restarted may have forgotten the producer, and would accept a batch whose predecessor it lacks.
type pipeline struct {
	topic *topic
	ctx   context.Context
	fail  context.CancelCauseFunc
	added await.Signal

	mu     sync.Mutex
	queue  []*transfer
	closed bool // the queue is no longer served
}

// A transfer holds consecutive batches of a partition.
type transfer struct {
	ctx       context.Context
	partition int32
	batches   []batch
	outcomes  []outcome
	next      int // the first batch that is in no request yet
	failed    atomic.Bool
	open      sync.WaitGroup // batches without an outcome
}

// outcome is the response to one batch.
type outcome struct {
	offset int64
	err    error
}

// part is a batch in a request.
type part struct {
	*transfer
	index int
}

func (l *pipeline) broken() bool { return l.ctx.Err() != nil }

// failure returns the outcome of a batch once the pipeline is broken.
func (l *pipeline) failure() outcome {
	return outcome{err: l.topic.admin.Classify(context.Cause(l.ctx))}
}

// write returns the outcome of each batch. With Kafka, only the last one waits for the replicas, because Kafka handles
// the requests of a connection one at a time. So none is safe unless the last one has succeeded.
func (l *pipeline) write(ctx context.Context, partition int32, batches []batch) []outcome {
	defer context.AfterFunc(ctx, func() { time.AfterFunc(interruptGrace, func() { l.fail(ctx.Err()) }) })()
	t := &transfer{ctx: ctx, partition: partition, batches: batches, outcomes: make([]outcome, len(batches))}
	t.open.Add(len(batches))
	l.mu.Lock()
	if l.closed {
		t.finishRest(l.failure())
	} else {
		l.queue = append(l.queue, t)
	}
	l.mu.Unlock()
	l.added.Raise()
	t.open.Wait()
	return t.outcomes
}

func (t *transfer) finish(i int, o outcome) {
	t.outcomes[i] = o
	if o.err != nil && !outOfSequence(o.err) {
		t.failed.Store(true)
	}
	t.open.Done()
}

func (t *transfer) finishRest(o outcome) {
	for ; t.next < len(t.batches); t.next++ {
		t.finish(t.next, o)
	}
}

func (l *pipeline) run(address string) {
	l.fail(l.dispatch(address))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, t := range l.queue {
		t.finishRest(l.failure())
	}
}

// dispatch writes requests until the pipeline fails.
func (l *pipeline) dispatch(address string) error {
	stream, err := l.topic.admin.NewStream(l.ctx, address, kmsg.Produce)
	if err != nil {
		return err
	}
	context.AfterFunc(l.ctx, stream.Close)
	inFlight := make(chan []part, maxInFlight)
	defer close(inFlight)
	go l.receive(stream, inFlight)
	request := kmsg.NewPtrProduceRequest()
	request.TimeoutMillis = int32(produceTimeout.Milliseconds())
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: l.topic.name, TopicID: l.topic.id}}
	// Kafka reads the next request of a connection only after it has responded, so there only the last batch of a transfer
	// waits for the replicas. Tidemark does not need that, and writes with acks=1 would turn off its fast failover.
	acks := int16(1)
	if stream.IsTidemark() {
		acks = -1
	}
	for !l.broken() {
		if err := stream.KeepSession(l.ctx); err != nil {
			return err
		}
		unsent := 0
		for n := 0; unsent < flushBytes && n < maxInFlight; n++ { // more would wait for their own responses
			parts := l.fill(request, acks)
			if parts == nil {
				break
			}
			unsent = stream.Add(request)
			inFlight <- parts
		}
		if unsent == 0 {
			l.added.Wait(l.ctx, time.Hour)
		} else if err := stream.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// fill puts one batch of each transfer in turn into a request. It returns nil if there is none.
func (l *pipeline) fill(request *kmsg.ProduceRequest, acks int16) (parts []part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	request.Acks = acks
	partitions, bytes := request.Topics[0].Partitions[:0], 0
	for n := len(l.queue); n > 0 && bytes < flushBytes; n-- {
		t := l.queue[0]
		l.queue = l.queue[1:]
		if t.failed.Load() || t.ctx.Err() != nil {
			t.finishRest(outcome{err: errNotSent})
			continue
		}
		data := t.batches[t.next].data
		parts = append(parts, part{t, t.next})
		partitions = append(partitions, kmsg.ProduceRequestTopicPartition{Partition: t.partition, Records: data})
		bytes += len(data)
		t.next++
		if t.next < len(t.batches) {
			l.queue = append(l.queue, t)
		} else {
			request.Acks = -1
		}
	}
	request.Topics[0].Partitions = partitions
	return parts
}

func (l *pipeline) receive(stream *cli.Stream, inFlight <-chan []part) {
	for parts := range inFlight {
		var response kmsg.ProduceResponse
		err := context.Cause(l.ctx)
		if err == nil {
			err = stream.Receive(&response, produceTimeout)
		}
		for _, p := range parts {
			if err != nil {
				l.fail(err)
				p.finish(p.index, l.failure())
			} else {
				p.finish(p.index, outcomeOf(&response, p.partition))
			}
		}
	}
}

func outcomeOf(response *kmsg.ProduceResponse, partition int32) outcome {
	for _, t := range response.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.Partition == partition {
				return outcome{offset: p.BaseOffset, err: kerr.ErrorForCode(p.ErrorCode)}
			}
		}
	}
	return outcome{err: cli.Temporary(errors.New("the response lacks the partition"))}
}

// pipelines holds the current pipeline of each leader. The zero value is ready for use.
type pipelines struct {
	mu       sync.Mutex
	byLeader map[int32]*pipeline
}

// to returns a pipeline that has not failed yet.
func (all *pipelines) to(t *topic, leader int32) *pipeline {
	all.mu.Lock()
	defer all.mu.Unlock()
	if l := all.byLeader[leader]; l != nil && !l.broken() {
		return l
	}
	l := &pipeline{topic: t, added: await.NewSignal()}
	l.ctx, l.fail = context.WithCancelCause(context.Background())
	go l.run(t.leaders.Address(leader))
	if all.byLeader == nil {
		all.byLeader = map[int32]*pipeline{}
	}
	all.byLeader[leader] = l
	return l
}

func (all *pipelines) close() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, l := range all.byLeader {
		l.fail(nil)
	}
}
