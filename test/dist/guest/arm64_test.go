//go:build dist && linux

package guest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
)

// Each codec has a topic with that compression.type, and a producer that writes to all topics. So the broker
// decompresses and compresses with each of them.
var codecs = map[string]kgo.CompressionCodec{"uncompressed": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// binary holds the words that start Tidemark.
type binary []string

func extractBinary(t *testing.T, arch string) string {
	dir := t.TempDir()
	run(t, "dpkg-deb", "--extract", repo.Path("dist/tidemark-"+arch+".deb"), dir)
	return dir + "/usr/bin/tidemark"
}

func (b binary) with(args string) []string { return slices.Concat(b, strings.Fields(args)) }

// TestARM64 passes one log directory between the ARM64 and the x86-64 binary, after shutdowns and after crashes.
func TestARM64(t *testing.T) {
	arm := binary{"qemu-aarch64", "-cpu", "neoverse-n1", extractBinary(t, "arm64")}
	x86 := binary{extractBinary(t, "amd64")}
	contains(t, run(t, arm.with("--version")...), "linux/arm64")
	dir := t.TempDir()
	w := &workload{address: fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0]), random: rand.New(rand.NewPCG(1, 1))}
	for round, turn := range []struct {
		binary
		kill bool
	}{{arm, true}, {arm, false}, {x86, true}, {arm, true}, {x86, false}, {arm, false}} {
		args := turn.with("serve --data " + dir + " --listen " + w.address + " --set tidemark.admin.listener= " +
			"--set group.initial.rebalance.delay.ms=0 --set log.segment.bytes=1048576")
		broker := proc.Start(t, "tidemark", args[0], args[1:]...)
		broker.WaitListening(t, w.address)
		step(t, fmt.Sprint("round_", round), w.round)
		if turn.kill {
			broker.Kill(t)
		} else if broker.Stop(t) != 0 {
			t.Fatalf("the shutdown has failed:\n%s", broker.Log())
		}
	}

	run(t, arm.with("log index --apply "+dir)...)
	wanted := w.committed[len(w.committed)/3]
	for _, b := range []binary{arm, x86} {
		run(t, b.with("log verify "+dir)...)
		for _, search := range []string{"--key-equals " + string(wanted.Key), "--grep " + string(wanted.Value[:32])} {
			found := run(t, b.with("log cat --format raw --topic "+wanted.Topic+" "+search+" "+dir)...)
			equal(t, search, found, string(wanted.Value))
		}
	}
	t.Logf("%d records were produced, and %d of them committed", len(w.produced), len(w.committed))
}

// workload remembers what it has written, in the order of each topic's offsets.
type workload struct {
	address             string
	random              *rand.Rand
	produced, committed []*kgo.Record
}

func (w *workload) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.address))...)
	must.Succeed(t, err)
	t.Cleanup(client.Close)
	return client
}

func (w *workload) round(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	admin, consumed := kadm.NewClient(w.client(t)), len(w.committed)
	if consumed == 0 {
		for name := range codecs {
			_, err := admin.CreateTopic(ctx, 1, 1, map[string]*string{"compression.type": &name}, name)
			must.Succeed(t, err)
		}
	}
	for name, codec := range codecs {
		producer := w.client(t, kgo.TransactionalID(name), kgo.ProducerBatchCompression(codec))
		w.transaction(ctx, t, producer, kgo.TryAbort)
		w.committed = append(w.committed, w.transaction(ctx, t, producer, kgo.TryCommit)...)
	}
	w.consume(ctx, t, "resuming", w.committed[consumed:])
	w.consume(ctx, t, t.Name(), w.committed)
	for range 50 {
		w.lookUp(ctx, t, admin, w.produced[w.random.IntN(len(w.produced))])
	}
}

// The timestamps are out of order. They are later than those of the transaction markers, so no lookup finds a marker.
func (w *workload) transaction(ctx context.Context, t *testing.T, producer *kgo.Client,
	end kgo.TransactionEndTry) (records []*kgo.Record) {
	for topic := range codecs {
		for range 100 {
			r := &kgo.Record{Topic: topic, Key: fmt.Append(nil, "key-", w.random.Uint64()),
				Timestamp: time.Now().Add(30*time.Minute + time.Duration(w.random.IntN(1000))*time.Millisecond)}
			for range 1 + w.random.IntN(60) {
				r.Value = fmt.Appendf(r.Value, "%032x", w.random.Uint64())
			}
			records = append(records, r)
		}
	}
	must.Succeed(t, producer.BeginTransaction(), producer.ProduceSync(ctx, records...).FirstErr(),
		producer.EndTransaction(ctx, end))
	w.produced = append(w.produced, records...)
	return records
}

// consume expects that a group receives exactly the given records, and commits its offsets.
func (w *workload) consume(ctx context.Context, t *testing.T, group string, want []*kgo.Record) {
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%s %d %d %s %s", r.Topic, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value)
	}
	missing := map[string]bool{}
	for _, r := range want {
		missing[describe(r)] = true
	}
	consumer := w.client(t, kgo.ConsumerGroup(group), kgo.ConsumeTopics(slices.Collect(maps.Keys(codecs))...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for len(missing) > 0 {
		fetches := consumer.PollFetches(ctx)
		must.Succeed(t, fetches.Err())
		for _, r := range fetches.Records() {
			if !missing[describe(r)] {
				t.Fatalf("group %s received the unexpected record %s", group, describe(r))
			}
			delete(missing, describe(r))
		}
	}
	must.Succeed(t, consumer.CommitUncommittedOffsets(ctx))
}

// lookUp asks for the first offset at or after the time of a record.
func (w *workload) lookUp(ctx context.Context, t *testing.T, admin *kadm.Client, target *kgo.Record) {
	at := target.Timestamp.UnixMilli()
	want := w.produced[slices.IndexFunc(w.produced, func(r *kgo.Record) bool {
		return r.Topic == target.Topic && r.Timestamp.UnixMilli() >= at
	})]
	offsets, err := admin.ListOffsetsAfterMilli(ctx, at, target.Topic)
	must.Succeed(t, err, offsets.Error())
	if got := offsets[target.Topic][0].Offset; got != want.Offset {
		t.Errorf("the time %d of %s is at offset %d, want %d", at, target.Topic, got, want.Offset)
	}
}
