package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

const groupConsumer = "group"

// ProducerKind is a kind of producer in a [TimedWorkload].
type ProducerKind string

// The kinds of producers.
const (
	AcksOne        ProducerKind = "acks=1"
	AcksAll        ProducerKind = "acks=all"
	TransactionsV1 ProducerKind = "transactions-v1"
	TransactionsV2 ProducerKind = "transactions-v2"
)

// TimedWorkload has long-lived producers that record the duration and the error of each call.
type TimedWorkload struct {
	*Workload
	interval time.Duration // between two calls of a producer
	calls    Calls         // guarded by Workload.mu
}

// Calls describes what the producers of a [TimedWorkload] saw during some period.
type Calls struct {
	Durations map[ProducerKind][]time.Duration
	Errors    []error // those that remain after the client's retries
	// LeaderAcks are the records with acks=1. An election may lose them, so the checker does not require them.
	LeaderAcks []Position
}

// StartTimedWorkload starts producers of each kind, a consumer and a group on an existing topic.
func (c *Cluster) StartTimedWorkload(t testing.TB, topic string) *TimedWorkload {
	t.Helper()
	w := &TimedWorkload{Workload: c.NewWorkload(t, topic), interval: 100 * time.Millisecond * c.slowdown}
	w.partitions = int32(len(c.Partitions(t, topic)))
	w.TakeCalls()
	w.startTimedProducer(t, AcksAll)
	w.startTimedProducer(t, AcksOne, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	w.startConsumer(t, plainConsumer)
	w.startConsumer(t, groupConsumer, kgo.ConsumerGroup(topic))
	// An election probably finds a short transaction during its commit, and a long one open.
	for _, openFor := range []time.Duration{0, time.Second} {
		w.startTimedTransactor(t, TransactionsV1, kversion.V3_7_0(), openFor)
		w.startTimedTransactor(t, TransactionsV2, kversion.V4_1_0(), openFor)
	}
	w.AwaitProgress(t)
	return w
}

// TakeCalls returns the calls that have ended since it was last called.
func (w *TimedWorkload) TakeCalls() (taken Calls) {
	w.locked(func() { taken, w.calls = w.calls, Calls{Durations: map[ProducerKind][]time.Duration{}} })
	return taken
}

func (w *TimedWorkload) timed(kind ProducerKind, call func() error) error {
	began := time.Now()
	err := call()
	took := time.Since(began)
	w.locked(func() {
		w.calls.Durations[kind] = append(w.calls.Durations[kind], took)
		if err != nil {
			w.calls.Errors = append(w.calls.Errors, fmt.Errorf("the producer with %s: %w", kind, err))
		}
	})
	return err
}

// producerOptions report a failed dial as a timeout, which franz-go always retries. It sometimes gives up after a
// refused connection, which would count a restart as the cluster's error.
func (w *TimedWorkload) producerOptions() []kgo.Opt {
	return []kgo.Opt{kgo.ProducerLinger(0), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := w.Cluster.dialClient(ctx, network, addr)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: os.ErrDeadlineExceeded}
		}
		return conn, nil
	})}
}

// startTimedProducer writes one record to each partition in every call.
func (w *TimedWorkload) startTimedProducer(t testing.TB, kind ProducerKind, options ...kgo.Opt) {
	client := w.Cluster.Client(t, append(options, w.producerOptions()...)...)
	context.AfterFunc(w.ctx, client.Close)
	var sent int32
	produce := func() error {
		var records []*kgo.Record
		for range w.partitions {
			sent++
			records = append(records, w.record(sent, fmt.Sprint(kind, "/", sent)))
		}
		if err := client.ProduceSync(w.ctx, records...).FirstErr(); err != nil {
			return err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, r := range records {
			if kind == AcksOne {
				w.calls.LeaderAcks = append(w.calls.LeaderAcks, positionOf(r))
			} else {
				w.acknowledged = append(w.acknowledged, acknowledgement{Position: positionOf(r)})
			}
		}
		return nil
	}
	w.repeat(string(kind), 0, func() error {
		time.Sleep(w.interval)
		return w.timed(kind, produce)
	}, func() {})
}

// startTimedTransactor makes transfers without a pause between them.
func (w *TimedWorkload) startTimedTransactor(t testing.TB, kind ProducerKind, versions *kversion.Versions,
	openFor time.Duration) {
	id := fmt.Sprint(kind, "-", openFor)
	e := &transactor{Workload: w.Workload, id: id, old: kind == TransactionsV1,
		options: slices.Concat(w.Cluster.clientOptions(AppUser), longTimeouts(), w.producerOptions(),
			[]kgo.Opt{kgo.TransactionalID(id), kgo.MaxVersions(versions)})}
	transfer := func(ctx context.Context) error {
		if err := w.timed(kind, func() error { return e.beginWithRetries(ctx) }); err != nil {
			return err
		}
		time.Sleep(openFor)
		return w.timed(kind, func() error { return e.end(ctx, e.number%4 != 0) })
	}
	w.repeat(id, 0, func() error { return e.attempt(proc.Timeout, transfer) }, func() { e.finish(t) })
}

// beginWithRetries repeats the offset commit after the errors that client libraries retry.
func (e *transactor) beginWithRetries(ctx context.Context) error {
	if err := e.writeRecords(ctx); err != nil {
		return err
	}
	for {
		err := e.commitNumber(ctx)
		if !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// AwaitConsumers waits until the consumers have read all records that were written before the call.
func (w *TimedWorkload) AwaitConsumers(t testing.TB) {
	t.Helper()
	w.AwaitProgressOf(t, string(AcksAll))
	var latest []acknowledgement // one in each partition
	w.locked(func() { latest = slices.Clone(w.acknowledged[len(w.acknowledged)-int(w.partitions):]) })
	for _, name := range []string{plainConsumer, groupConsumer} {
		for _, a := range latest {
			eventually.True(t, "the "+name+" to catch up", func() (consumed bool) {
				w.wakeClients()
				w.locked(func() { consumed = slices.Contains(w.consumed[name], a.Position) })
				return consumed
			})
		}
	}
}
