//go:build linux && oracle

package bench

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/vfs"
)

// toolShape is an input of BenchmarkWideTools. Each has the topic t with the key key-7, and the group group-0.
type toolShape struct {
	name    string
	brokers int
	fill    func(in *toolInput, scale int) // scale is 1 or 10
}

var toolShapes = []toolShape{
	{"partitions", 1, (*toolInput).fillPartitions},
	{"segments", 1, (*toolInput).fillSegments},
	{"transactions", 1, (*toolInput).fillTransactions},
	{"compacted", 1, (*toolInput).fillCompacted},
	{"one-record", 1, (*toolInput).fillOneRecord},
	{"compressed", 1, (*toolInput).fillCompressed},
	{"cluster", 3, (*toolInput).fillCluster},
}

// fillPartitions writes 500 partitions, of which t has a fifth, and 30 groups. The first record of each is deleted.
func (in *toolInput) fillPartitions(scale int) {
	sizes := map[string]int{"t": 100 * scale}
	for i := range 20 * scale {
		sizes[fmt.Sprint("other-", i)] = 20
	}
	var starts kadm.Offsets
	for topic, partitions := range sizes {
		in.create(topic, partitions)
		for p := range int32(partitions) {
			in.append(topic, p, record.None, 10, 100_000, func(i int) int64 { return base + int64(i)*6*minute })
			starts.AddOffset(topic, p, 1, -1)
		}
	}
	deleted, err := kadm.NewClient(in.client()).DeleteRecords(in.ctx, starts)
	in.check(errors.Join(err, deleted.Error()))
	for i := range 30 * scale {
		in.commit(fmt.Sprint("group-", i), fmt.Sprint("other-", i%(20*scale)), 20, int64(1+i%9))
	}
	in.commit("group-0", "t", 100*scale, 5)
}

// fillSegments writes 300 segments of four batches, with disordered timestamps.
func (in *toolInput) fillSegments(scale int) {
	in.create("t", 1, "internal.segment.bytes", "4096", "segment.index.bytes", "1024")
	in.appendHour(1200*scale, 6, 100_000, record.None)
}

// fillTransactions writes one committed transaction over about 100 segments. Short ones lie inside it, and every
// second of them is aborted.
func (in *toolInput) fillTransactions(scale int) {
	in.create("t", 1, "internal.segment.bytes", "8192", "segment.index.bytes", "1024")
	long, short := in.client(kgo.TransactionalID("long")), in.client(kgo.TransactionalID("short"))
	in.check(long.BeginTransaction())
	for i := range 200 * scale {
		in.check(short.BeginTransaction())
		for _, client := range []*kgo.Client{long, long, short} {
			at := time.UnixMilli(base + int64(i)*hour/int64(200*scale))
			in.check(client.ProduceSync(in.ctx, &kgo.Record{Topic: "t", Key: in.key(100_000), Value: words(in.rng, 1200),
				Timestamp: at}).FirstErr())
		}
		in.check(short.EndTransaction(in.ctx, i%2 == 0))
	}
	in.check(long.EndTransaction(in.ctx, kgo.TryCommit))
	in.commit("group-0", "t", 1, 1)
}

// fillCompacted writes 50,000 records with 20,000 keys, and waits for their compaction.
func (in *toolInput) fillCompacted(scale int) {
	in.create("t", 1, "cleanup.policy", "compact", "segment.bytes", "1048576", "min.cleanable.dirty.ratio", "0")
	in.appendHour(1000*scale, 50, 20_000*scale, record.None)
	in.check(insist(in.ctx, in.addr, func(*wire) error {
		cleaned, err := checkpoint.ReadOffsets(vfs.OS(), filepath.Join(in.dir(), checkpoint.CleanerOffsetFile))
		for tp, offset := range cleaned {
			if tp.Topic == "t" && offset > int64(50_000*scale-10_000) { // the active segment has fewer records
				return nil
			}
		}
		return errors.Join(err, os.ErrDeadlineExceeded)
	}))
}

// fillOneRecord writes 20,000 batches of one record, with disordered timestamps.
func (in *toolInput) fillOneRecord(scale int) {
	in.create("t", 1)
	in.appendHour(20_000*scale, 1, 100_000, record.None)
}

// fillCompressed writes 50,000 records with disordered timestamps, in batches of all codecs.
func (in *toolInput) fillCompressed(scale int) {
	in.create("t", 1)
	in.appendHour(1000*scale, 50, 100_000, record.Gzip, record.Snappy, record.LZ4, record.Zstd)
}

// fillCluster creates 300 partitions on the first of three brokers.
func (in *toolInput) fillCluster(scale int) {
	in.check(createTopic(in.ctx, in.addr, "t", int32(300*scale), kept, 1))
}

// appendHour spreads batches over an hour of t. One record in ten is up to 20 minutes late.
func (in *toolInput) appendHour(batches, records, keys int, codecs ...record.Codec) {
	for b := range batches {
		in.append("t", 0, codecs[b%len(codecs)], records, keys, func(i int) int64 {
			at := base + int64(b*records+i)*hour/int64(batches*records)
			if in.rng.IntN(10) == 0 {
				at -= in.rng.Int64N(20 * minute)
			}
			return at
		})
	}
	in.commit("group-0", "t", 1, int64(batches*records/2))
}

func (in *toolInput) append(topic string, partition int32, codec record.Codec, n, keys int, at func(int) int64) {
	o := record.DefaultBuilderOptions()
	o.Codec = codec
	batch := record.NewBuilder(o)
	for i := range n {
		in.check(batch.Append(at(i), in.key(keys), words(in.rng, 120), nil))
	}
	in.check(in.wire.allow(ioTimeout))
	in.check(in.wire.send(appendFrame(nil, produceRequest(topic, partition, batch.Bytes()))))
	in.check(in.wire.produced())
}

// key returns one of n keys. One record in a hundred has key-7.
func (in *toolInput) key(n int) []byte {
	if in.rng.IntN(100) == 0 {
		return []byte("key-7")
	}
	return fmt.Append(nil, "key-", in.rng.IntN(n))
}

func (in *toolInput) create(topic string, partitions int, configs ...string) {
	in.check(createTopic(in.ctx, in.addr, topic, int32(partitions), with(kept, configs...)))
}

func (in *toolInput) commit(group, topic string, partitions int, offset int64) {
	awaitCoordinator(in.b, in.addr, group)
	in.check(commit(in.wire, commitOffsets(group, topic, partitions, offset)))
}

// client returns a client that is closed at the end of the fill.
func (in *toolInput) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(in.addr), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableClientMetrics())...)
	in.check(err)
	in.clients = append(in.clients, client)
	return client
}

func (in *toolInput) fill(shape toolShape, scale int) {
	in.rng = rand.New(rand.NewPCG(1, 1))
	in.wire = dial(in.b, in.addr)
	shape.fill(in, scale)
	in.wire.conn.Close()
	for _, client := range in.clients {
		client.Close()
	}
}
