package producer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

// batcher is a producer of the client library, which partitions, batches, pipelines and retries.
//
// After a rejected batch, the library fails all later records of the partition too. A batcher therefore takes no
// records while it is sending, so that the caller can send the failed ones again in their order.
type batcher struct {
	client      *kgo.Client
	limit       int32         // bytes in a batch
	partitioned chan struct{} // signals that a record has a partition, or has failed
	progress    chan struct{} // signals that a batch was acknowledged
	records     []kgo.Record  // reused by each call of produce

	mu      sync.Mutex
	trouble connectionTrouble
}

// connectionTrouble is what happened to the connections during one call of produce.
type connectionTrouble struct {
	unreachable bool         // an attempt to connect failed
	lost        int64        // Produce requests without a response, which the broker may have appended
	lastLoss    *cli.Failure // nil if lost is 0
}

func newBatcher(open func(...kgo.Opt) (*kgo.Client, error), limit int32, acks int16) (_ *batcher, err error) {
	b := &batcher{limit: limit, partitioned: make(chan struct{}, 1), progress: make(chan struct{}, 1)}
	hooks := []kgo.Hook{b}
	if acks == 0 {
		hooks = append(hooks, refreshOnDisconnect{b})
	}
	// closeWhenStalled replaces the library's delivery timeout, which does not end a request that is in flight.
	b.client, err = open(kgo.ProducerBatchMaxBytes(limit), kgo.ManualFlushing(), kgo.RecordDeliveryTimeout(0),
		kgo.WithHooks(hooks...))
	if err != nil {
		return nil, err
	}
	return b, nil
}

// refreshOnDisconnect is for acks=0, where a broker reports outdated metadata only by closing the connection.
type refreshOnDisconnect struct{ batcher *batcher }

// OnBrokerDisconnect implements kgo.HookBrokerDisconnect.
func (r refreshOnDisconnect) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) {
	r.batcher.client.ForceMetadataRefresh()
}

// result is the outcome of one record. The partition is also set if the record has failed after it got one.
type result struct {
	position
	err error
}

// produce sends records and waits for their results. If ctx ends, or nothing is acknowledged for the given time, it
// closes the client, which is the only way to give up on a request that is in flight.
func (b *batcher) produce(ctx context.Context, topic string, records []timedRecord, timeout time.Duration,
) ([]result, connectionTrouble) {
	b.takeTrouble()
	select {
	case <-b.partitioned:
	default:
	}
	var unfinished sync.WaitGroup
	failures := map[*kgo.Record]error{} // the library calls one promise at a time
	promise := func(r *kgo.Record, err error) {
		if err != nil {
			failures[r] = err
			signal(b.partitioned)
		}
		unfinished.Done()
	}
	defer b.closeWhenStalled(ctx, timeout)()
	b.convert(topic, records)
	unfinished.Add(len(records))
	for i := range b.records {
		b.client.Produce(context.Background(), &b.records[i], promise)
		if i == 0 { // until the library has its metadata, it would partition the records while it is already sending
			<-b.partitioned
		}
	}
	_ = b.client.Flush(b.client.Context()) // the promises have the errors
	unfinished.Wait()
	results := make([]result, len(records))
	for i := range b.records {
		r := &b.records[i]
		results[i] = result{position{r.Partition, r.Offset}, failures[r]}
	}
	return results, b.takeTrouble()
}

func (b *batcher) convert(topic string, records []timedRecord) {
	b.records = b.records[:0]
	for _, r := range records {
		converted := kgo.Record{Topic: topic, Partition: r.partition, Key: r.key, Value: r.value,
			Timestamp: time.UnixMilli(r.timestamp)}
		for _, h := range r.headers {
			converted.Headers = append(converted.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
		}
		b.records = append(b.records, converted)
	}
}

// closeWhenStalled watches the client until stop is called.
func (b *batcher) closeWhenStalled(ctx context.Context, timeout time.Duration) (stop func()) {
	finished := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			select {
			case <-finished:
				return
			case <-b.progress:
				continue
			case <-ctx.Done():
			case <-time.After(timeout):
			}
			b.client.Close()
			return
		}
	})
	return func() {
		close(finished)
		watcher.Wait()
	}
}

func (b *batcher) isClosed() bool { return b.client.Context().Err() != nil }

func (b *batcher) takeTrouble() connectionTrouble {
	b.mu.Lock()
	defer b.mu.Unlock()
	trouble := b.trouble
	b.trouble = connectionTrouble{}
	return trouble
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned.
func (b *batcher) OnProduceRecordPartitioned(*kgo.Record, int32) { signal(b.partitioned) }

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (b *batcher) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	signal(b.progress)
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (b *batcher) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trouble.unreachable = b.trouble.unreachable || err != nil
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (b *batcher) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if key != kmsg.Produce.Int16() || e2e.Err() == nil {
		return
	}
	code, text := kerr.NetworkException.Code, fmt.Sprintf("Disconnected from node %d", broker.NodeID)
	if errors.Is(e2e.Err(), os.ErrDeadlineExceeded) {
		code, text = kerr.RequestTimedOut.Code, text+" due to timeout"
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.trouble.lost++
	b.trouble.lastLoss = cli.APIFailure(code, &text)
}
