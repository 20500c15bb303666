//go:build synctests

package standalone

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/tooltest"
	"tidemark/internal/base/await"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
)

const (
	restartTopic      = "orders"
	restartPartitions = 2
	replayCommand     = "replay --topic " + restartTopic + " --as copy --catch-up --apply --fail-if-partial=false"
)

// restartHistory runs the clients of [TestRandomRestarts], and compares the logs with what they were told. Each record
// has a key of its own.
type restartHistory struct {
	singleNode

	mu           sync.Mutex
	sent         int
	acknowledged []*kgo.Record // outside transactions
	transactions []*transaction

	read map[string][]ledger.Record // by partition, as of the last check
}

type transaction struct {
	keys                     []string
	commits, wasAcknowledged bool
}

func newRestartHistory(n singleNode) *restartHistory {
	n.admin().CreateTopic(n.t, restartTopic, restartPartitions, "internal.segment.bytes", "8192", "retention.ms", "-1")
	return &restartHistory{singleNode: n}
}

// newRecord returns one whose timestamp is up to an hour late.
func (h *restartHistory) newRecord(rng *rand.Rand) *kgo.Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sent++
	late := time.Duration(rng.Int64N(int64(time.Hour))) * time.Duration(rng.IntN(2))
	return &kgo.Record{Topic: restartTopic, Partition: rng.Int32N(restartPartitions), Timestamp: time.Now().Add(-late),
		Key: fmt.Append(nil, h.sent), Value: []byte(strings.Repeat("v", rng.IntN(1500)))}
}

func (h *restartHistory) producer(options ...kgo.Opt) *kgo.Client {
	return h.Client(h.t, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
}

// startClients returns a function that ends them, after the node has ended. If unsynced writes may have been lost, that
// function forgets the acknowledgments of this run.
func (h *restartHistory) startClients(seeds *rand.Rand, exactlyOnce bool) (stop func(lost bool)) {
	ctx, cancel := context.WithCancel(h.t.Context())
	before := len(h.acknowledged)
	var running sync.WaitGroup
	repeat := func(client *kgo.Client, step func(context.Context, *kgo.Client, *rand.Rand) error) {
		rng := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		running.Go(func() {
			<-ctx.Done()
			client.Close()
		})
		running.Go(func() {
			for step(ctx, client, rng) == nil && await.Sleep(ctx, time.Duration(rng.Int64N(int64(time.Second/2)))) {
			}
		})
	}
	repeat(h.producer(), h.produce)
	repeat(h.producer(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0)), h.produce)
	if exactlyOnce {
		repeat(h.producer(kgo.TransactionalID("tx")), h.transact)
		running.Go(func() {
			for await.Sleep(ctx, time.Second) {
				h.replay(ctx) // a failure shows in checkReplay, if it has done any harm
			}
		})
	}
	return func(lost bool) {
		cancel()
		running.Wait()
		if lost {
			h.acknowledged = h.acknowledged[:before]
		}
	}
}

func (h *restartHistory) produce(ctx context.Context, client *kgo.Client, rng *rand.Rand) error {
	r, err := client.ProduceSync(ctx, h.newRecord(rng)).First()
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acknowledged = append(h.acknowledged, r)
	return nil
}

func (h *restartHistory) transact(ctx context.Context, client *kgo.Client, rng *rand.Rand) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	txn := new(transaction)
	h.transactions = append(h.transactions, txn)
	for range 1 + rng.IntN(4) {
		r := h.newRecord(rng)
		txn.keys = append(txn.keys, string(r.Key))
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		time.Sleep(time.Duration(rng.Int64N(int64(time.Second / 5))))
	}
	txn.commits = rng.IntN(3) > 0
	err := client.EndTransaction(ctx, kgo.TransactionEndTry(txn.commits))
	txn.wasAcknowledged = err == nil
	return err
}

func (h *restartHistory) replay(ctx context.Context) (status int, output string) {
	var stdout, stderr strings.Builder
	env := &tooltest.Env{Stdout: &stdout, Stderr: &stderr, Now: time.Now,
		ClientOptions: []kgo.Opt{kgo.Dialer(h.Network.DialContext)}}
	status = tooltest.Run(ctx, env, "log", strings.Fields(replayCommand+" --bootstrap-server "+h.Addr)...)
	return status, stdout.String() + stderr.String()
}

// consume returns the records and markers of a topic, by partition. It fails where a consumer stops.
func (h *restartHistory) consume(admin *ledger.Client, topic string, committed bool) map[string][]ledger.Record {
	var partitions []*ledger.Partition
	for id := range int32(restartPartitions) {
		partitions = append(partitions, &ledger.Partition{Topic: topic, ID: id, End: admin.EndOffset(h.t, topic, id)})
	}
	return ledger.Consume(h.t, h.Addr, partitions, committed, kgo.Dialer(h.Network.DialContext))
}

func partitionName(topic string, id int32) string { return fmt.Sprint(topic, "-", id) }

func sameRecord(a, b ledger.Record) bool {
	return a.Timestamp == b.Timestamp && string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value)
}

// check ends the open transaction, and compares the logs with the history.
func (h *restartHistory) check() {
	h.t.Helper()
	fencing := h.producer(kgo.TransactionalID("tx"))
	defer fencing.Close()
	eventually.True(h.t, "the transaction coordinator", func() bool {
		_, _, err := fencing.ProducerID(h.t.Context())
		return err == nil
	})
	admin := h.admin()
	all := h.consume(admin, restartTopic, false)
	for name, earlier := range h.read {
		if len(all[name]) < len(earlier) || !slices.EqualFunc(all[name][:len(earlier)], earlier, sameRecord) {
			h.t.Fatalf("%s no longer has the %d records that were read before", name, len(earlier))
		}
	}
	h.read = all
	for id := range int32(restartPartitions) {
		h.checkLog(admin, id)
	}
	h.checkTransactions(h.consume(admin, restartTopic, true))
}

func (h *restartHistory) checkLog(admin *ledger.Client, id int32) {
	p := &ledger.Partition{Topic: restartTopic, ID: id, Records: h.read[partitionName(restartTopic, id)]}
	p.End = int64(len(p.Records))
	for i, r := range p.Records {
		if r.Offset != int64(i) {
			h.t.Fatalf("%s lacks offset %d", p.Name(), i)
		}
	}
	for _, r := range h.acknowledged {
		if r.Partition == id && (r.Offset >= p.End || string(p.Records[r.Offset].Key) != string(r.Key)) {
			h.t.Fatalf("%s has lost the acknowledged record %s at offset %d", p.Name(), r.Key, r.Offset)
		}
	}
	for i := len(p.Records) - 1; i >= 0; i -= 7 {
		timestamp := p.Records[i].Timestamp + int64(i%2)
		if got, code := admin.ForTime(h.t, restartTopic, id, timestamp, 0); code != 0 || got != p.ForTime(timestamp) {
			h.t.Fatalf("%s at time %d: %+v with code %d, want %+v", p.Name(), timestamp, got, code, p.ForTime(timestamp))
		}
	}
}

func (h *restartHistory) checkTransactions(committed map[string][]ledger.Record) {
	copies := map[string]int{}
	for _, records := range committed {
		for _, r := range records {
			if !r.Control {
				copies[string(r.Key)]++
			}
		}
	}
	for _, txn := range h.transactions {
		want := copies[txn.keys[0]]
		switch {
		case !txn.commits:
			want = 0
		case txn.wasAcknowledged:
			want = 1
		}
		for _, key := range txn.keys {
			if copies[key] != want || want > 1 {
				h.t.Fatalf("a read_committed consumer gets record %s of %+v %d times", key, *txn, copies[key])
			}
		}
	}
}

// checkReplay finishes the replay, which must then have written each committed record once, and in order.
func (h *restartHistory) checkReplay() {
	if status, output := h.replay(h.t.Context()); status != 0 {
		h.t.Fatalf("log replay exits with %d:\n%s", status, output)
	}
	admin := h.admin()
	source, target := h.consume(admin, restartTopic, true), h.consume(admin, "copy", false)
	for id := range int32(restartPartitions) {
		want := slices.DeleteFunc(source[partitionName(restartTopic, id)], func(r ledger.Record) bool { return r.Control })
		if got := target[partitionName("copy", id)]; len(want) == 0 || !slices.EqualFunc(got, want, sameRecord) {
			h.t.Errorf("partition %d of the replay has %d records, which differ from the %d committed ones", id, len(got),
				len(want))
		}
	}
}
