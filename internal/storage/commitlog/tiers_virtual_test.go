package commitlog_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const (
	virtualBase  = 1_000_000
	virtualStart = 1_700_000_000_000
)

// virtualSegment is a segment whose batches are made when they are read, so that a GiB costs only its indexes. They
// have one size, and one record at their base offset.
type virtualSegment struct {
	template []byte
	offsets  []int64 // of each batch, and of the end
	times    []int64
	running  []int64 // the running maxima of times

	bucket.Store    // has the other objects
	described       tier.Segment
	requests, bytes atomic.Int64
}

// newVirtualSegment asks next for the timestamp and the number of offsets of each batch. It indexes as Kafka does.
func newVirtualSegment(t *testing.T, logBytes, batchBytes, interval int, next func(i, n int64) (ts, offsets int64),
) *virtualSegment {
	t.Helper()
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(t, b.Append(0, nil, make([]byte, batchBytes-record.HeaderSize-10), nil))
	v := &virtualSegment{template: b.Bytes(), offsets: []int64{virtualBase}, Store: bucket.FileStore(vfs.NewMem(), "/")}
	var offsetIndex, timeIndex []byte
	be, size := binary.BigEndian, int64(len(v.template))
	largest, largestAt, indexed, since := int64(-1), int64(0), int64(-1), int64(0)
	sample := func() {
		if largest > indexed {
			timeIndex, indexed = be.AppendUint32(be.AppendUint64(timeIndex, uint64(largest)), uint32(largestAt)), largest
		}
	}
	for i, n := int64(0), int64(logBytes)/size; i < n; i, since = i+1, since+size {
		ts, offsets := next(i, n)
		last := v.offsets[i] + offsets - 1
		if ts > largest {
			largest, largestAt = ts, last-virtualBase
		}
		v.offsets, v.times, v.running = append(v.offsets, last+1), append(v.times, ts), append(v.running, largest)
		if since > int64(interval) {
			offsetIndex, since = be.AppendUint32(be.AppendUint32(offsetIndex, uint32(last-virtualBase)), uint32(i*size)), 0
			sample()
		}
	}
	sample()
	v.described = tier.Segment{
		Partition: tier.PartitionID{Topic: "t", TopicID: kafka.UUID{1}}, ID: kafka.UUID{2}, StartOffset: virtualBase,
		EndOffset: v.next() - 1, SizeBytes: int32(size * int64(len(v.times))), MaxTimestamp: largest, NoAborts: true,
	}
	section := func(b []byte) *io.SectionReader { return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))) }
	store := v.coldStore(t)
	defer store.Close()
	_, err := store.Upload(t.Context(), v.described, objects.Source{
		Log: io.NewSectionReader(v, 0, int64(v.described.SizeBytes)), OffsetIndex: section(offsetIndex),
		TimeIndex: section(timeIndex),
	})
	must.Succeed(t, err)
	return v
}

func (v *virtualSegment) next() int64 { return v.offsets[len(v.times)] }

// answer returns the offset of the first record from a batch on whose timestamp is at least ts, or -1.
func (v *virtualSegment) answer(ts int64, from int) int64 {
	i := sort.Search(len(v.running), func(i int) bool { return v.running[i] >= ts })
	for i = max(i, from); i < len(v.times); i++ {
		if v.times[i] >= ts {
			return v.offsets[i]
		}
	}
	return -1
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (v *virtualSegment) ReadAt(p []byte, pos int64) (n int, err error) {
	batch, be, size := bytes.Clone(v.template), binary.BigEndian, int64(len(v.template))
	for n < len(p) {
		at := pos + int64(n)
		i := at / size
		be.PutUint64(batch, uint64(v.offsets[i]))
		be.PutUint32(batch[23:], uint32(v.offsets[i+1]-v.offsets[i]-1))
		be.PutUint64(batch[27:], uint64(v.times[i]))
		be.PutUint64(batch[35:], uint64(v.times[i]))
		be.PutUint32(batch[17:], crc32.Checksum(batch[21:], castagnoli))
		n += copy(p[n:], batch[at%size:])
	}
	return n, nil
}

func (v *virtualSegment) Put(ctx context.Context, key string, body io.Reader, maxSize int64) (int64, error) {
	if strings.HasSuffix(key, objects.LogSuffix) {
		return maxSize, nil
	}
	return v.Store.Put(ctx, key, body, maxSize)
}

// Get counts all that a request asks for, because a store sends it even if the reader stops.
func (v *virtualSegment) Get(ctx context.Context, key string, from, to int64) (io.ReadCloser, error) {
	v.requests.Add(1)
	if strings.HasSuffix(key, objects.LogSuffix) {
		v.bytes.Add(to - from)
		return io.NopCloser(io.NewSectionReader(v, from, to-from)), nil
	}
	body, err := v.Store.Get(ctx, key, from, to)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	v.bytes.Add(int64(len(data)))
	return io.NopCloser(bytes.NewReader(data)), err
}

func (v *virtualSegment) coldStore(t *testing.T) *objects.Store {
	t.Helper()
	store, err := objects.New(vfs.NewMem(), v, tier.Settings{})
	must.Succeed(t, err)
	return store
}

// virtualLog is a log that has nothing but a virtual segment.
type virtualLog struct {
	*commitlog.Log
	segment *virtualSegment
	earlier int64 // the largest timestamp of a deleted segment before it, or 0 if there is none
	copied  commitlog.RemoteLog
}

func (l *virtualLog) RemoteLog(commitlog.EpochHistory) (commitlog.RemoteLog, error) {
	return l.copied, nil
}

func openVirtual(t *testing.T, v *virtualSegment, start int64) *virtualLog {
	t.Helper()
	mem, cfg, l := vfs.NewMem(), commitlog.DefaultConfig(), &virtualLog{segment: v}
	cfg.RemoteStorageEnable = true
	must.Succeed(t, mem.MkdirAll("/t-0", 0o755))
	must.Succeed(t, vfs.WriteFileAtomic(mem, "/t-0/"+layout.FileName(v.next(), layout.Log), nil))
	var err error
	l.Log, err = commitlog.Open(commitlog.Options{FS: mem, Dir: "/t-0", Topic: "t", TopicID: kafka.UUID{1},
		Config: cfg, Clock: time.Now, Tier: l, LastRun: recovery.LastRun{StartOffset: start}})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, l.Close()) })
	return l
}

// cost runs use with an empty cache, and returns the requests that it caused and their bytes.
func (l *virtualLog) cost(t *testing.T, use func(commitlog.TieredLog)) (requests, bytes int64) {
	t.Helper()
	v := l.segment
	store := v.coldStore(t)
	l.copied.Segments = []segment.Remote{
		{Base: 0, Next: virtualBase, LargestTimestamp: l.earlier},
		{Base: virtualBase, Next: v.next(), SizeBytes: int64(v.described.SizeBytes),
			LargestTimestamp: v.described.MaxTimestamp, NoAborts: true, Files: store.Files(v.described)},
	}
	if l.earlier == 0 {
		l.copied.Segments = l.copied.Segments[1:]
	}
	requests, bytes = v.requests.Load(), v.bytes.Load()
	use(l.TieredLog(t.Context()))
	store.Close()
	return v.requests.Load() - requests, v.bytes.Load() - bytes
}
