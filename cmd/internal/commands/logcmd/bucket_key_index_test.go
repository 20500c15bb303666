package logcmd

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index/keyindex"
	"tidemark/internal/storage/index/summary"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/s3"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

const (
	rareKey        = "order-4711"
	ordersPerBatch = 16 // of 1 KiB each
	firstOrderTime = 1_700_000_000_000
)

// indexedBucket is a partition with key indexes on an S3 server. Plain logs are generated when they are downloaded, so
// that 10 GiB cost only their indexes.
type indexedBucket struct {
	bucket.Store
	source
	server     *s3test.Server
	properties map[string]string
	generated  bool
	keys       []objects.Keys

	rare                []int64 // the offsets of rareKey; all other keys are unique
	batchBytes, batches int64   // in each segment
	sent                atomic.Int64
}

func newIndexedBucket(t *testing.T, l tiertest.Layout, segments, segmentBytes int64, rare ...int64) *indexedBucket {
	b := &indexedBucket{server: s3test.Fake(t), generated: l == tiertest.Plain, rare: rare}
	b.Store, b.batchBytes = must.Value(s3.Open(b.server.Settings())), int64(len(b.batch(0)))
	b.batches = segmentBytes / b.batchBytes
	settings := l.Settings(t, 4<<20)
	b.properties = tiertest.Properties(settings)
	maps.Copy(b.properties, b.server.Properties())
	var config []byte
	for key, value := range b.properties {
		config = fmt.Appendf(config, "%s=%s\n", key, value)
	}
	b.source = source{"s3://" + s3test.Bucket, filepath.Join(t.TempDir(), "bucket.properties")}
	mustWrite(t, b.config, config)
	store := tiertest.Open(t, b, settings)
	for n := range segments {
		b.upload(t, store, n)
	}
	b.server.Intercept(b.serve)
	return b
}

func (b *indexedBucket) appendKey(dst []byte, offset int64) []byte {
	if slices.Contains(b.rare, offset) {
		return append(dst, rareKey...)
	}
	return strconv.AppendInt(dst, 1e9+offset, 10)
}

func (b *indexedBucket) batch(n int64) []byte {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = n*ordersPerBatch, 0
	builder, value := record.NewBuilder(o), make([]byte, 1005)
	for i := range int64(ordersPerBatch) {
		if err := builder.Append(firstOrderTime+n, b.appendKey(nil, o.BaseOffset+i), value, nil); err != nil {
			panic(err)
		}
	}
	return builder.Bytes()
}

// ReadAt reads all segments as one file.
func (b *indexedBucket) ReadAt(p []byte, pos int64) (n int, _ error) {
	for n < len(p) {
		at := pos + int64(n)
		n += copy(p[n:], b.batch(at / b.batchBytes)[at%b.batchBytes:])
	}
	return n, nil
}

func (b *indexedBucket) log(base int64) *io.SectionReader {
	return io.NewSectionReader(b, base/ordersPerBatch*b.batchBytes, b.batches*b.batchBytes)
}

func (b *indexedBucket) upload(t *testing.T, store *objects.Store, n int64) {
	base, be := n*b.batches*ordersPerBatch, binary.BigEndian
	keys := keyindex.NewBuilder(uint64(n), must.Value(vfs.NewMem().OpenFile("/scratch", os.O_RDWR|os.O_CREATE, 0o644)))
	var offsets, times, key []byte
	var timestamp int64
	for i := range b.batches {
		timestamp = firstOrderTime + n*b.batches + i
		keys.StartBlock(keyindex.Boundary{Pos: i * b.batchBytes, Offset: base + i*ordersPerBatch})
		for j := range int64(ordersPerBatch) {
			key = b.appendKey(key[:0], base+i*ordersPerBatch+j)
			keys.Add(key, timestamp)
		}
		last := uint32((i+1)*ordersPerBatch - 1)
		if i > 0 {
			offsets = be.AppendUint32(be.AppendUint32(offsets, last), uint32(i*b.batchBytes))
			times = be.AppendUint32(be.AppendUint64(times, uint64(timestamp)), last)
		}
	}
	var index bytes.Buffer
	log := b.log(base)
	must.Succeed(t, keys.Finish(t.Context(), &index, summary.Fingerprint{BaseOffset: base, SizeBytes: log.Size()}))
	s := tier.Segment{Partition: tier.PartitionID{Topic: "orders", TopicID: kafka.UUID{1}}, ID: kafka.UUID{2, byte(n)},
		StartOffset: base, EndOffset: base + b.batches*ordersPerBatch - 1, SizeBytes: int32(log.Size()),
		MaxTimestamp: timestamp, NoAborts: true, Epochs: []checkpoint.EpochEntry{{StartOffset: base}}}
	_, err := store.Upload(t.Context(), s, objects.Source{Log: log, OffsetIndex: tiertest.Section(offsets),
		TimeIndex: tiertest.Section(times), KeyIndex: tiertest.Section(index.Bytes()),
		Snapshot: producerstate.EncodeSnapshot(nil), Epochs: checkpoint.FormatEpochs([]checkpoint.EpochEntry{{}})})
	must.Succeed(t, err)
	b.keys = append(b.keys, store.Keys(s))
}

func (b *indexedBucket) Put(ctx context.Context, key string, body io.Reader, maxSize int64) (int64, error) {
	if b.generated && strings.HasSuffix(key, objects.LogSuffix) {
		body, maxSize = strings.NewReader("x"), 1
	}
	return b.Store.Put(ctx, key, body, maxSize)
}

// serve counts the bodies of all responses, including listings.
func (b *indexedBucket) serve(w http.ResponseWriter, r *http.Request, store http.Handler) {
	w = countedResponse{w, &b.sent}
	if s, suffix, _ := objects.ParseKey("/"+s3test.Bucket+"/", r.URL.Path); b.generated && suffix == objects.LogSuffix {
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.UnixMilli(firstOrderTime), b.log(s.StartOffset))
		return
	}
	store.ServeHTTP(w, r)
}

type countedResponse struct {
	http.ResponseWriter
	sent *atomic.Int64
}

func (w countedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// Write hides errors, so that a read-ahead counts in full even if the reader cancels it.
func (w countedResponse) Write(p []byte) (int, error) {
	w.sent.Add(int64(len(p)))
	_, _ = w.ResponseWriter.Write(p)
	return len(p), nil
}

func (b *indexedBucket) searchOffline(t *testing.T) []int64 {
	return catRareKey(t, "--config", b.config, "--fail-if-partial=false", "--isolation", readUncommitted, b.address)
}

func catRareKey(t *testing.T, args ...string) (offsets []int64) {
	out, errs, status := callLog(t, "cat --json --topic orders --key-equals "+rareKey, args...)
	if status != 0 {
		t.Fatalf("%v: status %d\n%s", args, status, errs)
	}
	for line := range strings.Lines(out) {
		var r seenRecord
		must.Succeed(t, json.Unmarshal([]byte(line), &r))
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

// searchThroughBroker starts a broker on the bucket, whose startup counts too.
func (b *indexedBucket) searchThroughBroker(t *testing.T) []int64 {
	properties := map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": "",
		"remote.fetch.max.wait.ms": "60000"}
	maps.Copy(properties, b.properties)
	node, err := broker.Start(t.Context(), broker.Options{ReadOnly: []string{b.address}, Properties: properties})
	must.Succeed(t, err)
	defer func() { must.Succeed(t, node.Stop(t.Context())) }()
	return catRareKey(t, "--bootstrap-server", node.Addresses()[0])
}

// expectCost searches in both ways, each with an empty cache.
func (b *indexedBucket) expectCost(t *testing.T, maxBytes int64) {
	t.Helper()
	for name, search := range map[string]func(*testing.T) []int64{"offline": b.searchOffline,
		"through a broker": b.searchThroughBroker} {
		b.sent.Store(0)
		b.server.Requests.Store(0)
		got := search(t)
		t.Logf("%s: %d KiB in %d requests", name, b.sent.Load()>>10, b.server.Requests.Load())
		if !slices.Equal(got, b.rare) || b.sent.Load() > maxBytes {
			t.Errorf("%s: found %v, want %v with at most %d KiB", name, got, b.rare, maxBytes>>10)
		}
	}
}

func TestEncryptedMatchCostsOneChunk(t *testing.T) {
	newIndexedBucket(t, tiertest.Encrypted, 2, 9<<20, 5000).expectCost(t, 4<<20+128<<10)
}

func TestUnusableKeyIndexInABucket(t *testing.T) {
	for _, l := range []tiertest.Layout{tiertest.Compressed, tiertest.Both} {
		b := newIndexedBucket(t, l, 5, 100<<10, 1, 100, 200, 300, 400)
		content := func(n int) []byte {
			body := must.Value(b.Get(t.Context(), b.keys[n].KeyIndex, 0, bucket.ToEnd))
			defer body.Close()
			return must.Value(io.ReadAll(body))
		}
		flipped := content(0)
		flipped[100]++
		for n, data := range [][]byte{flipped, content(1)[:200], content(4)} {
			must.Value(b.Put(t.Context(), b.keys[n].KeyIndex, bytes.NewReader(data), int64(len(data))))
		}
		must.Succeed(t, b.Delete(t.Context(), b.keys[3].KeyIndex))
		b.expectCost(t, math.MaxInt64)

		if out, errs, _ := b.call(t, "verify --deep --json"); strings.Count(out, "corrupt key index") != 3 ||
			strings.Count(out, `"finding"`) != 3 || strings.Contains(out, `"error"`) {
			t.Errorf("%s: verify reports\n%s%s", l, out, errs)
		}
	}
}

func TestFailedKeyIndexDownloadIsReported(t *testing.T) {
	b := newIndexedBucket(t, tiertest.Compressed, 1, 100<<10, 1)
	b.server.Intercept(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if strings.HasSuffix(r.URL.Path, objects.KeyIndexSuffix) {
			s3test.WriteError(w, http.StatusForbidden, "AccessDenied", "Access Denied")
			return
		}
		store.ServeHTTP(w, r)
	})
	if _, errs, status := b.call(t, "cat --key-equals "+rareKey); status != 2 || !strings.Contains(errs, ".keyindex") {
		t.Errorf("status %d: %s", status, errs)
	}
}

func TestRestoredNodeUsesTheKeyIndexesInTheBucket(t *testing.T) {
	b, dir := newIndexedBucket(t, tiertest.Compressed, 3, 100<<10, 100), filepath.Join(t.TempDir(), "restored")
	out, errs, status := callLog(t, "restore --apply --old-cluster-is-gone --config", b.config, b.address, dir)
	if status > 1 || strings.Contains(out+errs, objects.KeyIndexSuffix) {
		t.Fatalf("restore: status %d\n%s%s", status, out, errs)
	}
	must.Succeed(t, b.Delete(t.Context(), b.keys[0].Log)) // a scan would now fail
	if got := catRareKey(t, "--config", b.config, dir); !slices.Equal(got, b.rare) {
		t.Errorf("found %v", got)
	}
}
