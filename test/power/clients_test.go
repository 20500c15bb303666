//go:build linux && oracle

package power

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
)

const backoff = 50 * time.Millisecond

type partition struct {
	topic string
	index int32
}

func (p partition) record(key string, size int) *kgo.Record {
	return &kgo.Record{Topic: p.topic, Partition: p.index, Key: []byte(key), Value: bytes.Repeat([]byte("v"), size)}
}

// keyOf returns the key of a writer's nth record or transaction.
func keyOf(writer string, n int) string { return fmt.Sprint(writer, "/", n) }

// client returns a client that is closed when the context ends. That also ends the retries of an idempotent producer.
func (c cluster) client(ctx context.Context, options ...kgo.Opt) *kgo.Client {
	var addresses []string
	for _, n := range c {
		addresses = append(addresses, n.address)
	}
	client := must.Value(kgo.NewClient(append([]kgo.Opt{
		kgo.WithContext(ctx),
		kgo.SeedBrokers(addresses...),
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.UnknownTopicRetries(-1),
		kgo.FetchMaxWait(4 * backoff),
		kgo.MetadataMinAge(backoff),
		kgo.RequestRetries(1000),
		kgo.RetryBackoffFn(func(int) time.Duration { return backoff }),
	}, options...)...))
	context.AfterFunc(ctx, client.Close)
	return client
}

// limited returns the context for one step of a check.
func limited(t testing.TB) (context.Context, context.CancelFunc) {
	return context.WithTimeout(t.Context(), *waitFlag)
}

// retry repeats a request after the errors that Kafka's clients retry.
func retry(ctx context.Context, request func() error) error {
	for {
		err := request()
		if ctx.Err() != nil || !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		time.Sleep(backoff)
	}
}

// committedOffset returns a group's stable offset, or 0 if it has none.
func (c cluster) committedOffset(r *run, group string, p partition) (offset int, ok bool) {
	ctx, cancel := limited(r)
	defer cancel()
	admin := kadm.NewClient(c.client(ctx))
	err := retry(ctx, func() error {
		offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), group)
		offset = int(max(0, offsets[p.topic][p.index].At))
		return errors.Join(err, offsets.Error())
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		r.failf("offsets unavailable", "group %s: %v", group, err)
		return 0, false
	}
	return offset, true
}
