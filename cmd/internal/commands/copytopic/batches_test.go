package copytopic

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// stored returns a batch with records of a size at the given offsets. A record's timestamp is 1000 plus its offset.
func stored(change func(*record.BuilderOptions), size int, offsets ...int64) fetchedBatch {
	o := record.DefaultBuilderOptions()
	o.Codec = record.Gzip
	o.Level = 1 // the copy would use another one
	o.BaseOffset = offsets[0]
	if change != nil {
		change(&o)
	}
	b := record.NewBuilder(o)
	for _, offset := range offsets {
		if err := b.AppendAt(offset, 1000+offset, nil, fmt.Appendf(nil, "%-*d", size, offset), nil); err != nil {
			panic(err)
		}
	}
	return fetchedBatch{Header: must.Value(record.ParseHeader(b.Bytes())), data: b.Bytes()}
}

func convert(t *testing.T, from int64, maxBytes int, in ...fetchedBatch) (out []batch) {
	b := batcher{offsets: offsetRange{from, math.MaxInt64}, maxBytes: maxBytes, sizes: pipelinedSizes,
		emit: func(b batch) error {
			b.data = bytes.Clone(b.data)
			out = append(out, b)
			return b.setProducer(producer{ID: 7, Sequence: 9})
		}}
	for _, one := range in {
		must.Succeed(t, b.add(one))
	}
	must.Succeed(t, b.flush())
	return out
}

func TestWhichBatchesAreCompressedAgain(t *testing.T) {
	transactional := func(o *record.BuilderOptions) { o.Transactional, o.ProducerID, o.ProducerEpoch = true, 1, 1 }
	appendTime := func(o *record.BuilderOptions) { o.TimestampType, o.AppendTime = record.LogAppendTime, 5 }
	horizon := func(o *record.BuilderOptions) { o.HasDeleteHorizon, o.DeleteHorizon = true, 5000 }
	for name, c := range map[string]struct {
		in         fetchedBatch
		from       int64
		reused     bool
		timestamps []int64
	}{
		"plain":          {in: stored(nil, 900, 4, 5), reused: true, timestamps: []int64{1004, 1005}},
		"transactional":  {in: stored(transactional, 900, 4, 5), reused: true, timestamps: []int64{1004, 1005}},
		"gap":            {in: stored(nil, 900, 4, 6), timestamps: []int64{1004, 1006}},
		"partly deleted": {in: stored(nil, 900, 4, 5), from: 5, timestamps: []int64{1005}},
		"LogAppendTime":  {in: stored(appendTime, 900, 4, 5), timestamps: []int64{5, 5}},
		"delete horizon": {in: stored(horizon, 900, 4, 5), timestamps: []int64{1004, 1005}},
	} {
		out := convert(t, c.from, 1<<20, c.in)[0]
		var timestamps []int64
		must.Succeed(t, eachRecord(out.data, func(r *record.Record) error {
			timestamps = append(timestamps, r.Timestamp)
			return nil
		}))
		h := out.data.Header()
		if reused := bytes.Equal(out.data.Body(), c.in.data[record.HeaderSize:]); reused != c.reused ||
			!slices.Equal(timestamps, c.timestamps) || !out.data.ValidCRC() || h.Attributes != int16(record.Gzip) ||
			h.BaseOffset != 0 || h.ProducerID != 7 || h.BaseSequence != 9 {
			t.Errorf("%s: reused: %t, timestamps %v, header %+v", name, reused, timestamps, h)
		}
	}
}

func TestOnlyLongRunsOfSmallBatchesAreMerged(t *testing.T) {
	for size, want := range map[int]int{10: maxSmallBatches + 1, 2000: 150} {
		var in []fetchedBatch
		for offset := range int64(150) {
			in = append(in, stored(nil, size, offset))
		}
		if out := convert(t, 0, 1<<20, in...); len(out) != want || !slices.Equal(spansOf(out), spans{{0, 150, 150}}) {
			t.Errorf("records of %d bytes: %d batches with %v, want %d", size, len(out), spansOf(out), want)
		}
	}
}

func TestSentRecordsMapToSourceOffsets(t *testing.T) {
	const saved = `{"next":10,"sent":[[10,14,4],[15,20,3],[20,22,2]]}`
	for written, next := range map[int64]int64{0: 10, 3: 13, 4: 14, 7: 20, 8: 21, 9: 22} {
		p := partition{ahead: written}
		must.Succeed(t, json.Unmarshal([]byte(saved), &p.checkpoint))
		p.skipSent()
		if p.Next != next || p.ahead != 0 || p.Sent.records() != 9-written {
			t.Errorf("after %d records: next offset %d, %d ahead, sent %v", written, p.Next, p.ahead, p.Sent)
		}
	}
}

func TestLargestCheckpointFitsIntoAnOffset(t *testing.T) {
	const huge = 1 << 50
	c := checkpoint{Start: huge, Next: huge, Records: huge, TargetOffset: huge, TargetStart: huge, Leading: huge,
		Producer: &producer{ID: huge}, Sent: slices.Repeat(spans{{huge, huge, 1e7}}, maxSpans)}
	if size := len(must.Value(json.Marshal(c))); size > 4096 {
		t.Errorf("a checkpoint has %d bytes", size)
	}
}

// fillSingly writes n batches to partition 0.
func (f *fixture) fillSingly(n int) (values []string) {
	c := f.client()
	for i := range n {
		values = append(values, fmt.Sprintf("%-100d", i))
		f.produce(c, kgo.StringRecord(values[i]))
	}
	return values
}

// The broker recognizes only the last five batches as duplicates.
func TestLongPipelineInDoubtWithoutReadPermission(t *testing.T) {
	f := newFixture(t, nil)
	want := f.fillSingly(12)
	f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(10), After: true, Drop: true, Times: 1})
	denial := f.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "out", Err: kerr.TopicAuthorizationFailed})
	f.succeeds("", "out-0: records copied: 12")
	denial.Remove()
	f.expectTarget(want...)
}

func TestBatchesAreSentWithoutWaiting(t *testing.T) {
	t.Run("Tidemark", func(t *testing.T) { newFixture(t, nil).expectAcks(slices.Repeat([]int16{-1}, 12)) })
	t.Run("Kafka", func(t *testing.T) {
		f := newFixture(t, nil)
		f.Inject(kmsg.ApiVersions, tidemarktest.Fault{After: true,
			Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
				response := r.Response.(*kmsg.ApiVersionsResponse)
				response.ApiKeys = slices.DeleteFunc(response.ApiKeys,
					func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == protocol.KeyFindRanges })
				return response
			}})
		f.expectAcks(slices.Concat([]int16{-1}, slices.Repeat([]int16{1}, 10), []int16{-1}))
	})
}

// expectAcks copies twelve batches.
func (f *fixture) expectAcks(wantAcks []int16) {
	want := f.fillSingly(12)
	commits := f.Inject(kmsg.OffsetCommit, tidemarktest.Fault{})
	var mu sync.Mutex
	var acks []int16
	f.Inject(kmsg.Produce, tidemarktest.Fault{Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
		mu.Lock()
		defer mu.Unlock()
		acks = append(acks, r.Body.(*kmsg.ProduceRequest).Acks)
		return nil
	}})
	f.succeeds("")
	f.expectTarget(want...)
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(acks, wantAcks) {
		f.t.Errorf("the requests have the acks %v, want %v", acks, wantAcks)
	}
	if commits.Hits() != 2 {
		f.t.Errorf("%d checkpoints, want one before the batches and one after", commits.Hits())
	}
}

func TestTargetThatStoresBatchesUncompressed(t *testing.T) {
	f := newFixture(t, map[string]string{"compression.type": "uncompressed", "max.message.bytes": "3000"})
	c, rng := f.client(kgo.ManualFlushing()), rand.New(rand.NewPCG(1, 1))
	var want []string
	for range 6 {
		for range 1 + rng.IntN(9) {
			want = append(want, fmt.Sprint(len(want), strings.Repeat(" ", 1000)))
			c.Produce(t.Context(), kgo.StringRecord(want[len(want)-1]), nil)
		}
		must.Succeed(t, c.Flush(t.Context()))
	}
	f.succeeds("")
	f.expectTarget(want...)
}

func TestLostRecordsFailTheCopy(t *testing.T) {
	f := newFixture(t, nil)
	f.fillSingly(3)
	f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(2),
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "out",
				Partitions: []kmsg.ProduceResponseTopicPartition{{BaseOffset: 2}}}}}
		}})
	f.fails("", "has lost records that it had acknowledged, at its offsets 2 to 2")
}
