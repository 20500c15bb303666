//go:build dist && linux

package image

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// load writes to the topic ledger with acks=all until it is stopped, and remembers what was acknowledged.
type load struct {
	t       testing.TB
	client  *kgo.Client
	stop    func()
	written atomic.Int64
	records []*kgo.Record // to be read only after stop
}

// client connects to the Service of a release that is named tidemark, unless the options say otherwise.
func (k *kubelet) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers("tidemark." + k.domain() + ":9092"),
		kgo.Dialer(k.net.dial), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(50 * time.Millisecond),
		kgo.RequestTimeoutOverhead(3 * time.Second), kgo.ProduceRequestTimeout(3 * time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}, options...)...)
	must.Succeed(k.t, err)
	k.t.Cleanup(client.Close)
	return client
}

// startLoad creates the topic with the brokers' defaults for replication.
func startLoad(t testing.TB, client *kgo.Client, configs map[string]*string) *load {
	_, err := kadm.NewClient(client).CreateTopic(patient(t), partitions, -1, configs, ledger)
	must.Succeed(t, err)
	l := &load{t: t, client: client}
	stopping, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; stopping.Err() == nil; time.Sleep(20 * time.Millisecond) {
			l.write()
		}
	})
	l.stop = func() { stop(); writer.Wait() }
	t.Cleanup(func() { client.Close(); l.stop() })
	return l
}

// write adds a record of 1 kB to each partition.
func (l *load) write() {
	var batch []*kgo.Record
	for partition := range int32(partitions) {
		value := fmt.Appendf(nil, "%1000d", len(l.records))
		batch = append(batch, &kgo.Record{Topic: ledger, Partition: partition, Value: value})
	}
	if err := l.client.ProduceSync(l.t.Context(), batch...).FirstErr(); err == nil {
		l.records = append(l.records, batch...)
		l.written.Add(1)
	} else if l.t.Context().Err() == nil {
		l.t.Errorf("a write has failed: %v", err)
	}
}

// more returns a condition that holds once each partition has taken n more records.
func (l *load) more(n int64) func() bool {
	goal := l.written.Load() + n
	return func() bool { return l.written.Load() >= goal }
}

// verify ends the load, and expects exactly the acknowledged records, each at its offset.
func (l *load) verify() {
	l.t.Helper()
	l.stop()
	consumer, err := kgo.NewClient(append(l.client.Opts(), kgo.ConsumeTopics(ledger))...)
	must.Succeed(l.t, err)
	defer consumer.Close()
	var stored [partitions][]*kgo.Record
	for ctx, count := patient(l.t), 0; count < len(l.records) && ctx.Err() == nil; {
		for _, r := range consumer.PollFetches(ctx).Records() {
			stored[r.Partition], count = append(stored[r.Partition], r), count+1
		}
	}
	for i, want := range l.records {
		log, offset := stored[want.Partition], i/partitions
		if len(log) != len(l.records)/partitions || want.Offset != int64(offset) ||
			!bytes.Equal(log[offset].Value, want.Value) {
			l.t.Fatalf("record %d of partition %d, acknowledged at offset %d, is not there; the log has %d of %d records",
				offset, want.Partition, want.Offset, len(log), len(l.records)/partitions)
		}
	}
	l.t.Logf("all %d acknowledged records are there", len(l.records))
}

// awaitReplicas waits until each partition has n replicas in sync, and returns the cluster's id.
func (l *load) awaitReplicas(n int) (cluster string) {
	l.t.Helper()
	eventually.NoError(l.t, func() error {
		m, err := kadm.NewClient(l.client).Metadata(patient(l.t), ledger)
		for partition := range int32(partitions) {
			if p := m.Topics[ledger].Partitions[partition]; err == nil && len(p.ISR) != n {
				return fmt.Errorf("partition %d has the replicas %v in sync, want %d", partition, p.ISR, n)
			}
		}
		cluster = m.Cluster
		return err
	})
	return cluster
}
