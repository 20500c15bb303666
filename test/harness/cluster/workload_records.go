package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/ledger"
)

const plainConsumer = "consumer"

// Payload is the value of the record with a key.
func Payload(key string) []byte { return bytes.Repeat([]byte(key), 20) }

// rotation talks to one broker until that fails, and then to the next. It reads no metadata, so every broker gets the
// chance to accept a request that it should refuse.
type rotation struct {
	cluster *Cluster
	timeout time.Duration
	conns   map[endpoint]*peer.Conn
	current int
}

func (c *Cluster) rotate(timeout time.Duration) *rotation {
	return &rotation{cluster: c, timeout: timeout, conns: map[endpoint]*peer.Conn{}}
}

func (r *rotation) try(request func(conn *peer.Conn, broker int32) error) error {
	all := *r.cluster.endpoints.Load()
	to := all[r.current%len(all)]
	if r.conns[to] == nil {
		r.conns[to] = r.cluster.Dial(to.addr, r.timeout)
	}
	err := request(r.conns[to], to.broker)
	if err != nil {
		r.current++
	}
	return err
}

func (r *rotation) close() {
	for _, conn := range r.conns {
		conn.Close()
	}
}

// Send produces one record at one broker. The batch names the producer and the sequence. In a
// transaction, the key is also the transactional id.
func (w *Workload) Send(ctx context.Context, conn *peer.Conn, partition int32, acks int16, b ledger.Batch, key string,
) (Position, error) {
	b.Records = []ledger.Record{{Timestamp: time.Now().UnixMilli(), Key: []byte(key), Value: Payload(key)}}
	batch, err := b.Encode()
	if err != nil {
		return Position{}, err
	}
	req := &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: w.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}}
	if b.Transactional {
		req.TransactionID = &key
	}
	resp, err := conn.RequestPinned(ctx, req)
	if err != nil {
		return Position{}, err
	}
	p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	// A leader that does not know yet that it was deposed lacks its successor's records, and sees a gap. If the real
	// leader saw one, the writer would be stuck, which fails the test.
	gap := p.ErrorCode == kerr.OutOfOrderSequenceNumber.Code
	if err = kerr.ErrorForCode(p.ErrorCode); err != nil && !kerr.IsRetriable(err) && !gap {
		w.reportViolation("%s was refused: %v", key, err)
	}
	return Position{partition, p.BaseOffset, key}, err
}

// startWriter starts a producer that knows which broker has acknowledged each record.
func (w *Workload) startWriter(t testing.TB, partition int32) {
	var batch ledger.Batch
	Retry(t, "a producer id", func(ctx context.Context) error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, w.Cluster)
		if err != nil {
			return err
		}
		batch.ProducerID = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	name, brokers, retried := fmt.Sprint("writer-", partition), w.Cluster.rotate(2*time.Second), false
	write := func(conn *peer.Conn, broker int32) error {
		at, err := w.Send(w.ctx, conn, partition, -1, batch, fmt.Sprintf("%s/%d", name, batch.Sequence))
		if err == nil {
			w.locked(func() { w.acknowledged = append(w.acknowledged, acknowledgement{at, broker, retried}) })
			batch.Sequence++
		}
		retried = err != nil
		return err
	}
	w.repeat(name, 100*time.Millisecond, func() error { return brokers.try(write) }, brokers.close)
}

// startProducer starts an ordinary client, which must never see an error.
func (w *Workload) startProducer(t testing.TB) {
	client := w.Cluster.clientOf(t, AppUser, kgo.ProduceRequestTimeout(2*time.Second))
	context.AfterFunc(w.ctx, client.Close)
	var sent int32
	w.repeat("producer", 150*time.Millisecond, func() error {
		var records []*kgo.Record
		for range 12 {
			sent++
			records = append(records, w.record(sent, fmt.Sprint("producer/", sent)))
		}
		results := client.ProduceSync(w.ctx, records...)
		for _, r := range results {
			if r.Err == nil {
				w.locked(func() { w.acknowledged = append(w.acknowledged, acknowledgement{Position: positionOf(r.Record)}) })
			} else if w.ctx.Err() == nil && !errors.Is(r.Err, kgo.ErrClientClosed) {
				w.reportViolation("%s failed: %v", r.Record.Key, r.Err)
			}
		}
		return results.FirstErr()
	}, func() {})
}

func (w *Workload) record(n int32, key string) *kgo.Record {
	return &kgo.Record{Topic: w.Topic, Partition: n % w.partitions, Key: []byte(key), Value: Payload(key)}
}

func positionOf(r *kgo.Record) Position { return Position{r.Partition, r.Offset, string(r.Key)} }

// startConsumer reads the topic with read_committed.
func (w *Workload) startConsumer(t testing.TB, name string, options ...kgo.Opt) {
	client := w.Cluster.clientOf(t, AppUser, append(options, kgo.ConsumeTopics(w.Topic),
		kgo.FetchMaxWait(500*time.Millisecond*w.Cluster.slowdown), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	w.repeat(name, 200*time.Millisecond, func() error {
		fetches := client.PollFetches(w.ctx)
		fetches.EachError(func(_ string, _ int32, err error) {
			_, lost := errors.AsType[*kgo.ErrDataLoss](err)
			if lost || errors.Is(err, kerr.CorruptMessage) || strings.Contains(err.Error(), "calculated crc") {
				w.reportViolation("%s: %v", name, err)
			}
		})
		for r := range fetches.RecordsAll() {
			w.locked(func() { w.consumed[name] = append(w.consumed[name], positionOf(r)) })
		}
		return fetches.Err()
	}, client.Close)
}
