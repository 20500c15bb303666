//go:build linux && (oracle || long)

package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/oracle"
)

var readCallsRow = headlineRow{"Read calls per MB", readsPerMB}

var patternSuite = suite{"Patterns", "patterns", patternsFile, []workload{
	{"compacted", (*headline).compactedRecords, false, []headlineRow{
		{"Consuming a compacted topic of single records: CPU per GB, s", cpuPerGB}, readCallsRow}},
	{"older-records", func(h *headline) experiment { return h.olderData(20e6, orderBytes) }, false, []headlineRow{
		{"Consuming older single records: CPU per GB, s", cpuPerGB}, readCallsRow}},
	{"older-data", func(h *headline) experiment { return h.olderData(500e6, 16<<10) }, false, []headlineRow{
		{"Consuming older batches of 16 KiB: CPU per GB, s", cpuPerGB}, readCallsRow}},
	{"min-bytes", (*headline).waitingConsumers, false, []headlineRow{
		{"Append while five consumers wait for 100 KB: CPU, µs", cpuEach}}},
	{"franz-lz4", (*headline).franzLZ4, false, []headlineRow{
		{"Producing 900 KB in an LZ4 batch of franz-go: CPU, µs", cpuEach}}},
	{"java-zstd", (*headline).javaZstd, false, []headlineRow{
		{"Producing 1.4 MB in a zstd batch of the Java client: CPU, µs", cpuEach}}},
	{"offset-fetch", (*headline).offsetFetch, true, []headlineRow{
		{"OffsetFetch that names 5,000 partitions: CPU, µs", cpuEach}}},
}}

// BenchmarkPatterns measures ordinary client behavior that is expensive for a broker.
//
//	make bench-page ONLY=Patterns
func BenchmarkPatterns(b *testing.B) { patternSuite.run(b) }

// orderValues returns the values of n different records.
func orderValues(n int) (values []string) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range n {
		values = append(values, string(appendOrder(nil, rng)))
	}
	return values
}

// compactedRecords has random keys, so that compaction leaves an offset gap after about every second batch.
func (h *headline) compactedRecords() experiment {
	values, rng := orderValues(max(4, 40_000 / *shrinkFlag)), rand.New(rand.NewPCG(1, 2))
	var batches []record.Batch
	for _, value := range values {
		b := record.NewBuilder(record.DefaultBuilderOptions())
		h.check(b.Append(base, fmt.Append(nil, rng.IntN(len(values)/2)), []byte(value), nil))
		batches = append(batches, slices.Clone(b.Bytes()))
	}
	d := h.newTopic(1, "segment.ms", fmt.Sprint(10*minute))
	var ends []int64
	for _, r := range h.rigs {
		ends, _ = h.fillAndCompact(r, d, batches)
	}
	return h.reread(d, ends, true)
}

func (h *headline) waitingConsumers() experiment {
	const consumers, minBytes = 5, 100_000
	t := traffic{h.newTopic(1), h.orders(variants, orderBytes, record.None), 1}
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		p, ends := h.producers(r, t, 1)[0], h.ends(r, t.to)
		return r.each(ctx, m, 1+consumers, func(ctx context.Context, i int, w *wire) (err error) {
			if i == 0 {
				return p.saturate(ctx, w, m, math.MaxInt)
			}
			c := newConsumer(t.to.topic, 0, ends)
			c.request.MinBytes = minBytes
			for ctx.Err() == nil && err == nil {
				err = c.poll(w)
			}
			return err
		})
	}, nil)
}

// largeVariants replaces variants for batches of about a megabyte.
const largeVariants = 4

// franzLZ4 uses the client's own compressor, because the cost of decompression depends on the frame's parameters.
func (h *headline) franzLZ4() experiment {
	compressor, err := kgo.DefaultCompressor(kgo.Lz4Compression())
	h.check(err)
	batches := h.orders(largeVariants, 900_000, record.None)
	for i, plain := range batches {
		var b kmsg.RecordBatch
		h.check(b.ReadFrom(plain))
		body, codec := compressor.Compress(new(bytes.Buffer), b.Records)
		b.Length += int32(len(body) - len(b.Records))
		b.Records, b.Attributes = body, int16(codec)
		batches[i] = b.AppendTo(nil) // the producer sets the CRC
	}
	return h.compressed(batches)
}

// javaZstd lets the Java client write some batches, and then sends them repeatedly.
func (h *headline) javaZstd() experiment {
	const records = 1_400_000 / orderBytes
	// The tool picks payloads at random, so it needs many more than it sends. Its seed is fixed.
	values := orderValues(10 * records)
	var batches []record.Batch
	for i := range largeVariants {
		r, topic := h.tidemark(), h.newTopic(1).topic
		oracle.Get(h.b, oracle.Version).MustTool(h.b, "kafka-producer-perf-test", "--bootstrap-server", r.addr,
			"--topic", topic, "--num-records", strconv.Itoa(records), "--throughput", "-1",
			"--payload-file", tempFile(h.b, values[i:]...),
			"--command-property", "compression.type=zstd", "batch.size=2000000", "linger.ms=60000")
		segment, err := os.ReadFile(firstSegment(r.dir, topic, 0))
		h.check(err)
		b, err := record.ParseBatch(segment)
		h.check(err)
		if b.Count() != records {
			h.b.Fatalf("the client's batch has %d records, want %d", b.Count(), records)
		}
		batches = append(batches, b)
	}
	return h.compressed(batches)
}

// offsetFetch gets brokers of its own, because frequent retention checks of its partitions would count as its cost.
func (h *headline) offsetFetch() experiment {
	d, group := data{topic: "wide", partitions: int32(max(1, 5000 / *shrinkFlag)), configs: kept}, h.groups(1)[0]
	for _, r := range h.rigs {
		h.check(r.prepare(h.ctx, d))
		h.check(commit(dial(h.b, r.addr), commitOffsets(group, d.topic, int(d.partitions), 1)))
	}
	topic := kmsg.OffsetFetchRequestGroupTopic{Topic: d.topic}
	for partition := range d.partitions {
		topic.Partitions = append(topic.Partitions, partition)
	}
	request := &kmsg.OffsetFetchRequest{Version: 9, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{
		{Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{topic}}}}
	e := h.steady(func(ctx context.Context, r *rig, m *meter) error {
		return r.each(ctx, m, 1, func(ctx context.Context, _ int, w *wire) error {
			return timed(ctx, m, func() error { return fetchOffsets(w, request, len(topic.Partitions)) })
		})
	}, nil)
	h.warmUpBoth(e, *warmFlag/2)
	return e
}

// fetchOffsets checks that a number of partitions have the committed offset 1.
func fetchOffsets(w *wire, request *kmsg.OffsetFetchRequest, want int) error {
	response, err := ask[*kmsg.OffsetFetchResponse](w, request)
	if err != nil {
		return err
	}
	found := 0
	for _, topic := range response.Groups[0].Topics {
		for _, p := range topic.Partitions {
			if p.Offset == 1 {
				found++
			}
		}
	}
	if found != want {
		err = fmt.Errorf("OffsetFetch returned %d offsets, want %d", found, want)
	}
	return cmp.Or(kerr.ErrorForCode(response.Groups[0].ErrorCode), err)
}
