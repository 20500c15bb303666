package producer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/clientconf"
	"tidemark/cmd/internal/kafkatools/perf"
	"tidemark/internal/base/await"
	"tidemark/internal/kafka/wire"
)

func randomBytes() (b [16]byte) {
	_, _ = rand.Read(b[:]) // never fails
	return b
}

// perfRun is one run of the tool.
type perfRun struct {
	*producerPerf
	env     *cli.Env
	client  *kgo.Client
	meta    *sender // used only to wait for the topic and to check record sizes
	metrics *perf.Metrics
	stats   *perfStats
	steady  *perfStats // nil until a warm-up has ended
	random  splittableRandom
	failed  atomic.Int64 // records that were not delivered
}

// run produces the records, and returns the exit status.
func (p *producerPerf) run(ctx context.Context, env *cli.Env) int {
	r := &perfRun{producerPerf: p, env: env, metrics: perf.NewMetrics("producer", p.settings["client.id"], env.Now())}
	status := env.PrintUncaught(r.measure(ctx))
	return max(status, reportLosses(env, r.failed.Load()))
}

// measure produces the records. A Failure represents an exception that terminates Kafka's tool.
func (r *perfRun) measure(ctx context.Context) error {
	if err := r.connect(ctx); err != nil {
		return err
	}
	defer r.client.Close()
	if r.warmup > 0 {
		fmt.Fprintf(r.env.Stdout, "Warmup first %d records. Steady state results will print after the complete test "+
			"summary.\n", r.warmup)
	}
	r.stats = newPerfStats(r.env.Stdout, r.env.Now, r.records, r.reportingMs, false)
	if err := r.produceAll(ctx); err != nil {
		return err
	}
	if err := r.client.Flush(ctx); err != nil {
		return nil // interrupted
	}
	r.stats.printTotal()
	if r.steady != nil {
		r.steady.printTotal()
	}
	if !r.printMetrics {
		return nil
	}
	if err := r.metrics.WaitForRecords(ctx, r.stats.all.count); err != nil {
		return nil // interrupted
	}
	r.metrics.Print(r.env.Stdout)
	return nil
}

// connect creates the producer and initializes its transactions.
func (r *perfRun) connect(ctx context.Context) error {
	conf, err := clientconf.NewProducer(r.env, r.settings)
	if err != nil {
		return err
	}
	options := append(conf.Options(), kgo.ProducerBatchMaxBytes(conf.BatchLimit(r.largestBatch())),
		kgo.WithHooks(r.metrics))
	if r.client, err = cli.NewClient(r.env, cli.Producer, r.settings, options...); err != nil {
		return err
	}
	r.meta = newSender(r.env, conf, r.client, r.topic)
	if !r.transactional {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, conf.Millis("max.block.ms"))
	defer cancel()
	if _, _, err := r.client.ProducerID(wait); err != nil {
		r.client.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			return cli.Fail(classKafkaTimeout, "Timeout expired after %dms while awaiting InitProducerId",
				conf.Int("max.block.ms"))
		}
		return produceFailure(err)
	}
	return nil
}

// largestBatch bounds the size of a batch that holds only the largest record.
func (r *perfRun) largestBatch() int {
	largest := r.recordSize
	for _, payload := range r.payloads {
		largest = max(largest, len(payload))
	}
	return timedRecord{}.maxSize() + wire.SizeVarlong(int64(largest)) + largest
}

// produceAll produces all records, in transactions if configured, at no more than the target throughput.
func (r *perfRun) produceAll(ctx context.Context) error {
	pace := throttle{target: r.throughput, start: r.env.Now().UnixMilli()}
	inTransaction := false
	beganMs := int64(0)
	for i := range r.records {
		if ctx.Err() != nil {
			return nil
		}
		value := r.next(i)
		if r.transactional && !inTransaction {
			if err := r.client.BeginTransaction(); err != nil {
				return produceFailure(err)
			}
			inTransaction, beganMs = true, r.env.Now().UnixMilli()
		}
		nowMs := r.env.Now().UnixMilli()
		if r.warmup > 0 && i == r.warmup {
			r.steady = newPerfStats(r.env.Stdout, r.env.Now, r.records-r.warmup, r.reportingMs, true)
			r.stats.quiet.Store(true)
		}
		r.produce(ctx, value, nowMs)
		if r.transactional && r.transactionMs <= nowMs-beganMs {
			if err := r.commit(ctx); err != nil {
				return err
			}
			inTransaction = false
		}
		pace.wait(ctx, i, nowMs)
	}
	if inTransaction {
		return r.commit(ctx)
	}
	return nil
}

// next returns the value of the i-th record.
func (r *perfRun) next(i int64) []byte {
	switch {
	case len(r.payloads) > 0:
		return r.payloads[r.random.below(int32(len(r.payloads)))]
	case r.recordSize == 0:
		return strconv.AppendInt(nil, i, 10)
	}
	value := make([]byte, r.recordSize)
	for j := range value {
		value[j] = byte('A' + r.random.below('Z'-'A'+1))
	}
	return value
}

// produce passes a record to the client. It adds a success to the statistics, and prints a failure. If the client's
// buffer is full, the call blocks for at most max.block.ms.
func (r *perfRun) produce(ctx context.Context, value []byte, sentMs int64) {
	timed := timedRecord{inputRecord{value: value}, sentMs, noPartition}
	if f := r.meta.tooLarge(timed); f != nil {
		r.reportFailed(f)
		return
	}
	if f := r.meta.ensureMetadata(ctx); f != nil {
		r.reportFailed(f)
		return
	}
	stats, steady := r.stats, r.steady
	blockingCtx := ctx
	if r.client.BufferedProduceBytes()+int64(len(value)) > r.meta.memory {
		var stop func()
		blockingCtx, stop = r.limitBlocking(ctx)
		defer stop()
	}
	r.client.Produce(blockingCtx, &kgo.Record{Topic: r.topic, Value: value}, func(_ *kgo.Record, err error) {
		now := r.env.Now().UnixMilli()
		if err != nil {
			r.metrics.CountFailure()
			if ctx.Err() == nil {
				r.reportFailed(produceFailure(cmp.Or(context.Cause(blockingCtx), err)))
			}
			return
		}
		stats.record(now-sentMs, int64(len(value)), now)
		if steady != nil {
			steady.record(now-sentMs, int64(len(value)), now)
		}
	})
}

// limitBlocking returns a context that ends after max.block.ms. Once stop is called it never ends, because the client
// would drop the record that it has buffered under this context.
func (r *perfRun) limitBlocking(ctx context.Context) (_ context.Context, stop func()) {
	blocking, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	detach := context.AfterFunc(ctx, func() { cancel(nil) })
	timer := time.AfterFunc(r.meta.conf.Millis("max.block.ms"), func() {
		cancel(cli.Fail("org.apache.kafka.clients.producer.BufferExhaustedException", "Failed to allocate %d bytes within "+
			"the configured max blocking time %d ms.", r.meta.batchSize, r.meta.conf.Int("max.block.ms")))
	})
	return blocking, func() {
		timer.Stop()
		detach()
	}
}

// reportFailed counts a failed record, and prints its exception as Java does, but without the stack frames.
func (r *perfRun) reportFailed(f *cli.Failure) {
	r.failed.Add(1)
	fmt.Fprint(r.env.Stderr, f.Trace())
}

func (r *perfRun) commit(ctx context.Context) error {
	if err := r.client.Flush(ctx); err != nil {
		return nil // interrupted
	}
	if err := r.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return produceFailure(err)
	}
	return nil
}

// produceFailure converts a client error to the corresponding Kafka exception.
func produceFailure(err error) *cli.Failure {
	if coded, ok := errors.AsType[*kerr.Error](err); ok {
		return cli.APIFailure(coded.Code, nil)
	}
	return cli.AsFailure(err)
}

// throttle limits the number of records per second.
//
// Like Kafka's ThroughputThrottler, it accumulates sleep time until that reaches 2 ms.
type throttle struct {
	target float64       // records per second; negative for no limit
	start  int64         // Unix time in milliseconds
	owed   time.Duration // sleep time that has accumulated
}

// wait delays the caller if the sent records exceed the target rate at the Unix time nowMs. With a target of 0, it then
// blocks until ctx ends.
func (t *throttle) wait(ctx context.Context, sent, nowMs int64) {
	if elapsed := float64(nowMs-t.start) / 1000; t.target < 0 || elapsed <= 0 || float64(sent)/elapsed <= t.target {
		return
	}
	if t.target == 0 {
		<-ctx.Done()
		return
	}
	const minSleep = 2 * time.Millisecond
	if t.owed += time.Duration(float64(time.Second) / t.target); t.owed < minSleep {
		return
	}
	began := time.Now()
	await.Sleep(ctx, t.owed)
	t.owed = max(0, t.owed-time.Since(began))
}
