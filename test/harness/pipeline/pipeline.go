// Package pipeline runs a read-process-write application with exactly-once semantics, and checks that a cluster holds a
// consistent state of it.
//
// A producer without transactions writes to the first topic. Each later topic gets one record for each record of the
// topic before it, from transactions that also commit the input offsets. A last group reads the result, and commits its
// offsets without transactions. Each group has the name of the topic that it reads.
package pipeline

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// Topics lists the topics in the order in which records pass through them. The caller creates them.
var Topics = []string{"orders", "invoices", "payments"}

// Partitions is the number of partitions of each topic.
const Partitions = 3

// Options configure the clients.
type Options struct {
	Client             []kgo.Opt
	TransactionVersion int           // 1 or 2
	Timeout            time.Duration // of a step, after which its client is replaced
	Seed               uint64
}

// Pipeline is a running application.
type Pipeline struct {
	options Options
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
	bursts  chan time.Time // the time at which a burst ends
	commits chan func()    // see BeforeCommit

	mu           sync.Mutex
	acknowledged State
	lastErr      error
}

// Start starts the application, which resumes from its committed offsets. It ends with t.
func Start(t testing.TB, o Options) *Pipeline {
	versions := kversion.V3_7_0()
	if o.TransactionVersion == 2 {
		versions = kversion.V4_1_0()
	}
	o.Client = append(slices.Clone(o.Client), kgo.MaxVersions(versions), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.TransactionTimeout(2*o.Timeout), kgo.MetadataMinAge(time.Second/2), kgo.MetadataMaxAge(o.Timeout))
	p := &Pipeline{options: o, acknowledged: newState(), bursts: make(chan time.Time, 1), commits: make(chan func())}
	p.ctx, p.cancel = context.WithCancel(t.Context())
	t.Cleanup(p.Stop)
	p.keepRunning(p.produce)
	for stage, topic := range Topics {
		for number := range int32(Partitions) {
			w := &worker{Pipeline: p, input: partition{topic, number}}
			if stage == len(Topics)-1 {
				p.keepRunning(w.run)
				continue
			}
			w.output, w.id = Topics[stage+1], fmt.Sprint(topic, "-", number)
			p.keepRunning(w.run, kgo.TransactionalID(w.id))
		}
	}
	return p
}

// Stop lets the clients finish their steps.
func (p *Pipeline) Stop() {
	p.cancel()
	p.running.Wait()
}

// keepRunning calls run with a new client each time it fails.
func (p *Pipeline) keepRunning(run func(*kgo.Client) error, options ...kgo.Opt) {
	p.running.Go(func() {
		for ; p.ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			client := must.Value(kgo.NewClient(slices.Concat(p.options.Client, options)...))
			err := run(client)
			client.Close()
			p.mu.Lock()
			p.lastErr = err
			p.mu.Unlock()
		}
	})
}

// step closes the client at the timeout, because an idempotent producer does not give up a request that it has sent.
func (p *Pipeline) step(client *kgo.Client, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), p.options.Timeout)
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)()
	return f(ctx)
}

func (p *Pipeline) produce(client *kgo.Client) error {
	var burstEnd time.Time
	for rng := rand.New(rand.NewPCG(p.options.Seed, uint64(time.Now().UnixNano()))); ; {
		pause := 2 * time.Second
		if time.Now().Before(burstEnd) {
			pause = 150 * time.Millisecond
		}
		select {
		case <-p.ctx.Done():
			return nil
		case burstEnd = <-p.bursts:
		case <-time.After(time.Duration(rng.Int64N(int64(pause)))):
		}
		records, number := make([]*kgo.Record, 2), rng.Int32N(Partitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: Topics[0], Partition: number, Value: fmt.Append(nil, rng.Uint64())}
		}
		err := p.step(client, func(ctx context.Context) error { return client.ProduceSync(ctx, records...).FirstErr() })
		if err != nil {
			return err
		}
		p.acknowledge(records, nil)
	}
}

// Burst raises the load from about 4 to about 50 transactions per second for a while.
func (p *Pipeline) Burst(length time.Duration) {
	select {
	case p.bursts <- time.Now().Add(length):
	default:
	}
}

// BeforeCommit calls f when a transaction has written to the last topic, and is about to commit.
func (p *Pipeline) BeforeCommit(f func()) {
	done := make(chan struct{})
	defer close(done)
	p.commits <- func() { <-done }
	f()
}

func (p *Pipeline) acknowledge(records []*kgo.Record, offsets map[partition]int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range records {
		p.acknowledged.records[positionOf(r)] = string(r.Value)
	}
	maps.Copy(p.acknowledged.offsets, offsets)
}

// Acknowledged returns the records and offsets whose commit the cluster has acknowledged so far.
func (p *Pipeline) Acknowledged() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return State{maps.Clone(p.acknowledged.records), maps.Clone(p.acknowledged.offsets)}
}

// AwaitProgress waits until a new offset has been committed for every partition.
func (p *Pipeline) AwaitProgress(t testing.TB) {
	t.Helper()
	before := p.Acknowledged()
	p.Burst(time.Second / 2)
	eventually.NoError(t, func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, topic := range Topics {
			for number := range int32(Partitions) {
				if at := (partition{topic, number}); p.acknowledged.offsets[at] <= before.offsets[at] {
					return fmt.Errorf("no progress in %v; the last error of a client is: %w", at, p.lastErr)
				}
			}
		}
		return nil
	})
}
