package tiering

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/state"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

// metadataTopic is a node's copy of the cluster's records. It lags until the node reads.
type metadataTopic struct {
	n        *node
	table    *state.Table
	unloaded atomic.Bool

	mu      sync.Mutex
	applied int
}

func (j *metadataTopic) Table() *state.Table          { return j.table }
func (j *metadataTopic) Loaded(tier.PartitionID) bool { return !j.unloaded.Load() }

func (j *metadataTopic) read() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.n.w.mu.Lock()
	values := j.n.w.metadataTopic[j.applied:]
	j.n.w.mu.Unlock()
	for _, value := range values {
		r, err := state.Decode(value)
		if err != nil {
			j.n.w.Error(err)
		}
		j.table.Apply(r)
	}
	j.applied += len(values)
}

func (j *metadataTopic) CatchUp(ctx context.Context, _ tier.PartitionID) error {
	return j.n.around("catching up", func() error {
		j.read()
		return ctx.Err()
	})
}

func (j *metadataTopic) Write(_ context.Context, r state.Record) error {
	err := j.n.around(fmt.Sprint("state ", r.Segment.State), func() error {
		j.n.w.mu.Lock()
		defer j.n.w.mu.Unlock()
		j.n.w.metadataTopic = append(j.n.w.metadataTopic, state.Encode(r))
		return nil
	})
	if err == nil {
		j.read()
	}
	return err
}

// steppedStore makes each write a step of its node.
type steppedStore struct {
	*s3test.FaultyStore
	n *node
}

func (s steppedStore) Put(ctx context.Context, key string, body io.Reader, maxSize int64) (size int64, err error) {
	err = s.n.around("put "+path.Ext(key), func() (err error) {
		size, err = s.FaultyStore.Put(ctx, key, body, maxSize)
		return err
	})
	return size, err
}

func (s steppedStore) Delete(ctx context.Context, key string) error {
	return s.n.around("delete "+path.Ext(key), func() error { return s.FaultyStore.Delete(ctx, key) })
}

func (s steppedStore) List(ctx context.Context, q bucket.Query) ([]bucket.Object, error) {
	var denied bool
	s.n.set(func() { denied = s.n.cannotList })
	if denied {
		return nil, &bucket.Error{Op: bucket.OpList, Key: q.Prefix, Err: bucket.ErrDenied}
	}
	return s.FaultyStore.List(ctx, q)
}

// testReplica is a real log whose role the test sets. All its records count as committed.
type testReplica struct {
	n          *node
	id         tier.PartitionID
	log        *commitlog.Log
	batches    [][]byte     // all that it ever had, by offset
	epoch      atomic.Int32 // -1 unless it leads
	maySkip    bool
	savedStart atomic.Int64
	unstable   atomic.Int64 // the first offset of an open transaction, or 0
}

func (r *testReplica) open() {
	dir := "/" + r.id.String()
	must.Succeed(r.n.w, r.n.fs.MkdirAll(dir, 0o755))
	must.Succeed(r.n.w, r.n.fs.SyncDir("/"))
	log, err := commitlog.Open(commitlog.Options{FS: r.n.fs, Dir: dir, Topic: r.id.Topic, TopicID: r.id.TopicID,
		Partition: r.id.Partition, Config: r.n.w.topic, Clock: time.Now, Tier: r.n.manager,
		LastRun: recovery.LastRun{StartOffset: r.savedStart.Load()}})
	must.Succeed(r.n.w, err)
	log.UpdateHighWatermark(log.EndOffset())
	r.log = log
	r.epoch.Store(-1)
}

func (r *testReplica) TierID() tier.PartitionID { return r.id }

func (r *testReplica) Leading() (replica.LeaderView, error) {
	epoch, end := r.epoch.Load(), r.log.EndOffset()
	if epoch < 0 {
		return replica.LeaderView{}, replica.ErrNotLeader
	}
	lead := replica.LeaderView{Log: r.log, LeaderEpoch: epoch, HighWatermark: end, LastStableOffset: end}
	if first := r.unstable.Load(); first > 0 {
		lead.LastStableOffset = first
	}
	return lead, nil
}

func (r *testReplica) Log() (*commitlog.Log, error) { return r.log, nil }

func (r *testReplica) SkipToTier(s replica.TierSkip) error {
	if r.maySkip {
		return r.log.StartFromTier(s.Start, s.Next, s.Epochs, producerstate.EncodeSnapshot(nil))
	}
	r.n.w.Errorf("node %d has lost no records, but skips from offset %d to %d", r.n.id, s.From, s.Next)
	return replica.ErrNotLeader
}

func (r *testReplica) RaiseStart(epoch int32, offset int64) error {
	return r.n.around("raising the start", func() error {
		if epoch != r.epoch.Load() {
			return replica.ErrNotLeader
		}
		return r.log.SetStartOffset(offset)
	})
}

// add appends a batch, and rolls if the log then ends at a multiple of every.
func (r *testReplica) add(batch []byte, every int) {
	_, err := r.log.AppendAsFollower(batch)
	must.Succeed(r.n.w, err)
	r.log.UpdateHighWatermark(r.log.EndOffset())
	if r.batches = append(r.batches, batch); len(r.batches)%every == 0 {
		must.Succeed(r.n.w, r.log.Roll())
	}
}

func (r *testReplica) produce(records, rollEvery int) {
	for range records {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch = int64(len(r.batches)), r.epoch.Load()
		b := record.NewBuilder(o)
		must.Succeed(r.n.w, b.Append(time.Now().UnixMilli(), nil, make([]byte, 32), nil))
		r.add(b.Bytes(), rollEvery)
	}
	must.Succeed(r.n.w, r.log.Flush())
}

// batchBytes is the size of a batch of produce.
const batchBytes = 100

// follow makes the replica a follower that has all of the leader's records, from remote storage if need be.
func (r *testReplica) follow(l *testReplica, rollEvery int) {
	r.epoch.Store(-1)
	same := 0
	for same < min(len(r.batches), len(l.batches)) && bytes.Equal(r.batches[same], l.batches[same]) {
		same++
	}
	start, localStart := l.log.StartOffset(), l.log.LocalStartOffset()
	switch {
	case int64(same) >= localStart:
		must.Succeed(r.n.w, r.log.TruncateTo(int64(same)))
	case start == localStart:
		must.Succeed(r.n.w, r.log.TruncateFully(start))
	default:
		r.n.metadataTopic.read()
		at, err := r.n.manager.StateAfter(context.Background(), r.id, l.log.EpochAt(localStart-1), localStart-1)
		must.Succeed(r.n.w, err)
		must.Succeed(r.n.w, r.log.StartFromTier(start, at.Next, at.Epochs, at.Snapshot))
	}
	r.batches = slices.Clone(l.batches[:r.log.EndOffset()])
	for _, batch := range l.batches[len(r.batches):] {
		r.add(batch, rollEvery)
	}
	must.Succeed(r.n.w, r.log.SetStartOffset(start))
	must.Succeed(r.n.w, r.log.Flush())
}

// expectWhole checks that the bucket has the very bytes of each record from an offset on that is no longer local.
func (r *testReplica) expectWhole(from int64) {
	w := r.n.w
	w.Helper()
	r.n.metadataTopic.read()
	localStart := r.log.LocalStartOffset()
	for _, p := range r.n.metadataTopic.table.Of(r.id).Pieces(r.log.Epochs(), r.log.EndOffset()) {
		if p.Next <= from || p.Segment.StartOffset > from {
			continue
		}
		keys, data := r.n.store.Keys(p.Segment), []byte(nil)
		for _, key := range []string{keys.Manifest, keys.Indexes, keys.Log} {
			body, err := w.bucket.Get(context.Background(), key, 0, bucket.ToEnd)
			must.Succeed(w, err)
			data, err = io.ReadAll(body)
			must.Succeed(w, err)
			must.Succeed(w, body.Close())
		}
		if !bytes.HasPrefix(data[(from-p.Segment.StartOffset)*batchBytes:], bytes.Join(r.batches[from:p.Next], nil)) {
			w.Fatalf("%s has other records than node %d", keys.Log, r.n.id)
		}
		from = p.Next
	}
	if from < localStart || r.log.EndOffset() != int64(len(r.batches)) {
		w.Fatalf("node %d lacks offset %d: it has %d to %d of %d", r.n.id, from, localStart, r.log.EndOffset(),
			len(r.batches))
	}
}

func (r *testReplica) expectStarts(start, localStart int64) {
	r.n.w.Helper()
	if got, local := r.log.StartOffset(), r.log.LocalStartOffset(); got != start || local != localStart {
		r.n.w.Fatalf("the log starts at %d, and locally at %d; want %d and %d", got, local, start, localStart)
	}
	r.expectWhole(start)
}
