package catalog

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
)

var orders = tier.PartitionID{Topic: "orders", TopicID: kafka.UUID{0xfb, 0xef, 0xbe, 15: 1}}

// history takes pairs of an epoch and its first offset.
func history(pairs ...int) (epochs []checkpoint.EpochEntry) {
	for i := 0; i < len(pairs); i += 2 {
		epochs = append(epochs, checkpoint.EpochEntry{Epoch: int32(pairs[i]), StartOffset: int64(pairs[i+1])})
	}
	return epochs
}

// paged is a store in memory. It counts requests as S3 would, which lists 1000 keys at a time.
type paged struct {
	objects  sync.Map
	requests atomic.Int64
}

func (p *paged) Get(_ context.Context, key string, from, to int64) (io.ReadCloser, error) {
	p.requests.Add(1)
	data, ok := p.objects.Load(key)
	if !ok {
		return nil, bucket.ErrNotFound
	}
	if to == bucket.ToEnd {
		to = math.MaxInt32
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(data.([]byte)), from, to-from)), nil
}

func (p *paged) Put(_ context.Context, key string, body io.Reader, _ int64) (int64, error) {
	data, err := io.ReadAll(body)
	p.objects.Store(key, data)
	return int64(len(data)), err
}

func (p *paged) List(_ context.Context, q bucket.Query) (listed []bucket.Object, err error) {
	for key := range p.objects.Range {
		listed = append(listed, bucket.Object{Key: key.(string)})
	}
	listed = q.Select(listed)
	p.requests.Add(1 + int64(len(listed))/1000)
	return listed, nil
}

func (p *paged) Delete(_ context.Context, key string) error {
	p.objects.Delete(key)
	return nil
}

// testBucket is a bucket in memory.
type testBucket struct {
	t *testing.T
	*paged
	settings tier.Settings
	store    *objects.Store
	clock    int64
}

func newTestBucket(t *testing.T, prefix string) *testBucket {
	s := &testBucket{t: t, paged: new(paged), settings: tier.Settings{KeyPrefix: prefix, ChunkBytes: 1024}}
	s.store = s.reader()
	return s
}

func (s *testBucket) reader() *objects.Store { return tiertest.Open(s.t, s.paged, s.settings) }

// copy uploads the offsets [start, next) of a log with some epochs.
func (s *testBucket) copy(id tier.PartitionID, start, next int64, epochs []checkpoint.EpochEntry) tier.Segment {
	return s.copyLog(id, start, next, epochs, []byte("records"), nil)
}

func (s *testBucket) copyLog(id tier.PartitionID, start, next int64, epochs []checkpoint.EpochEntry, log []byte,
	producers []producerstate.Entry) tier.Segment {
	s.t.Helper()
	s.clock += 1000
	seg := tier.Segment{Partition: id, StartOffset: start, EndOffset: next - 1, SizeBytes: int32(len(log)),
		MaxTimestamp: s.clock, EventTimestamp: s.clock, Epochs: checkpoint.EpochsIn(epochs, start, next), NoAborts: true,
		State: tier.CopyFinished}
	_, err := rand.Read(seg.ID[:])
	must.Succeed(s.t, err)
	seg.Custom, err = s.store.Upload(s.t.Context(), seg, objects.Source{Log: tiertest.Section(log),
		Snapshot: producerstate.EncodeSnapshot(producers),
		Epochs:   checkpoint.FormatEpochs(checkpoint.EpochsIn(epochs, -1, next))})
	must.Succeed(s.t, err)
	return seg
}

// fill uploads n segments of ten offsets in epoch 0, and their catalog.
func (s *testBucket) fill(n int64) (all []tier.Segment) {
	for i := range n {
		all = append(all, s.copy(orders, 10*i, 10*i+10, history(0, 0)))
	}
	must.Succeed(s.t, Write(s.t.Context(), s.store, Catalog{Partition: orders, Epochs: history(0, 0), Segments: all}))
	return all
}

func (s *testBucket) put(key, text string) {
	s.t.Helper()
	_, err := s.Put(s.t.Context(), key, strings.NewReader(text), int64(len(text)))
	must.Succeed(s.t, err)
}

// load reads with an empty cache, and counts the requests.
func (s *testBucket) load() (*Partition, int64) {
	s.t.Helper()
	before := s.requests.Load()
	p, err := Load(s.t.Context(), s.reader(), orders)
	must.Succeed(s.t, err)
	return p, s.requests.Load() - before
}

// ends describes the log, and its last pieces.
func ends(p *Partition) string {
	text := fmt.Sprintf("[%d,%d) %v", p.StartOffset, p.EndOffset, p.Epochs)
	for _, piece := range p.Pieces[max(len(p.Pieces)-3, 0):] {
		text += fmt.Sprintf(" %d-%d", piece.Segment.StartOffset, piece.Next)
	}
	return text
}
