package api

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// deliveries is a broker with one record in the topic "a", and a store whose writes end when the test says so.
type deliveries struct {
	*testBroker
	epoch  int32
	writes chan func(error)
	armed  atomic.Int32 // timers
}

func (d *deliveries) Read(_ sharestate.Key, _ int32, done func(sharestate.State, error)) {
	done(sharestate.State{}, nil)
}

func (d *deliveries) Write(_ sharestate.Key, _ sharestate.State, done func(error)) { d.writes <- done }

func newDeliveries(t *testing.T) *deliveries { return newDeliveriesOn(t, newTestBroker(t)) }

func newDeliveriesOn(t *testing.T, w *testBroker) *deliveries {
	d := &deliveries{testBroker: w, writes: make(chan func(error), 100)}
	d.replay(&metadata.FeatureLevelRecord{Name: shareVersionFeature, FeatureLevel: 1},
		&metadata.RegisterBrokerRecord{BrokerID: other,
			EndPoints: []metadata.Endpoint{{Name: "PLAINTEXT", Host: "other", Port: 9092}}})
	d.topic("a", 1, self)
	ask[*kmsg.ProduceResponse](d.testBroker, produceRequest(t, "a", acksLeader, 0))
	d.ShareFetches = sharefetch.NewManager(sharefetch.Options{Store: d, MaxSessions: 10, MaxBytes: 10_000,
		Config: func(string) config.ShareDelivery {
			return d.Node().ShareDelivery(metadata.Config{}.Get)
		},
		Clock: d.Clock, Logger: d.Logger, Timer: func(time.Duration, func()) func() {
			d.armed.Add(1)
			return func() { d.armed.Add(-1) }
		}})
	return d
}

// fetch sends a ShareFetch for some partitions. If accepts is set, it accepts offset 0 of the first.
func (d *deliveries) fetch(ctx context.Context, partitions int32, accepts bool) <-chan protocol.Response {
	topic := kmsg.ShareFetchRequestTopic{TopicID: topicID("a")}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	r := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: d.epoch,
		MinBytes: 1, MaxBytes: 1000, Topics: []kmsg.ShareFetchRequestTopic{topic}}
	if accepts {
		topic.Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{AcknowledgeTypes: []int8{share.Accept}}}
	} else if partitions == 1 {
		r.MaxRecords, r.MaxWaitMillis = 10, 1000
	}
	d.epoch++
	return d.send(ctx, r)
}

func (d *deliveries) answer(c <-chan protocol.Response) *kmsg.ShareFetchResponse {
	d.t.Helper()
	select {
	case r := <-c:
		return read[*kmsg.ShareFetchResponse](d.t, &kmsg.ShareFetchRequest{Version: 2}, r)
	case <-time.After(time.Minute):
		d.t.Fatal("no answer")
		panic("unreachable")
	}
}

func TestAcknowledgementWaitsForTheStore(t *testing.T) {
	d := newDeliveries(t)
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	if p := d.answer(d.fetch(ctx, 1, false)).Topics[0].Partitions[0]; len(p.AcquiredRecords) != 1 || len(p.Records) == 0 {
		t.Fatalf("got %+v", p)
	}
	for _, result := range []error{coordinator.ErrNotAvailable, coordinator.ErrCannotWrite, nil} { // the lock is kept
		answer := d.fetch(ctx, 1, true)
		waiting(t, answer)
		(<-d.writes)(result)
		if got := d.answer(answer).Topics[0].Partitions[0].AcknowledgeErrorCode; got != code(result) {
			t.Errorf("write ends with %v: error %d", result, got)
		}
	}
	waiting(t, d.fetch(ctx, 1, false))
	disconnect()
	eventually.NoError(t, func() error {
		if left := d.ShareFetches.Stats(); left != (sharefetch.Stats{}) {
			return fmt.Errorf("after the disconnect: %+v", left)
		}
		return nil
	})
	if n := d.armed.Load(); n != 0 || len(d.writes) > 0 {
		t.Errorf("after the disconnect: %d timers, %d writes", n, len(d.writes))
	}
}

// Members often leave together. If the first to be done dropped the share partition, the release of another would not
// be stored, and its delivery would not count.
func TestGroupOutlastsTheReleasesOfItsMembers(t *testing.T) {
	d := newDeliveries(t)
	m := d.ShareFetches
	busy, disconnectBusy := context.WithCancel(t.Context())
	idle, disconnectIdle := context.WithCancel(t.Context())
	d.answer(d.fetch(busy, 1, false))
	_, err := m.Open(idle, "g", "idle", nil)
	d.must(err)
	disconnectBusy()
	stored := <-d.writes
	disconnectIdle()
	eventually.True(t, "no session", func() bool { return m.Stats().Sessions == 0 })
	time.Sleep(50 * time.Millisecond)
	if m.Stats().Partitions != 1 {
		t.Error("the share partition was dropped during a release")
	}
	stored(nil)
	eventually.True(t, "no share partition", func() bool { return m.Stats() == sharefetch.Stats{} })
}

func TestShareFetchNamesTheNewLeader(t *testing.T) {
	d := newDeliveries(t)
	d.answer(d.fetch(t.Context(), 1, false))
	answer := d.fetch(t.Context(), 1, false)
	waiting(t, answer)
	log, err := d.Replicas.Partition("a", 0)
	d.must(err)
	d.replay(&metadata.PartitionRecord{TopicID: topicID("a"), Replicas: []int32{other, self}, ISR: []int32{other},
		Leader: other, LeaderEpoch: 4, PartitionEpoch: 4})
	d.ShareFetches.Resign(log)
	for _, r := range []*kmsg.ShareFetchResponse{d.answer(answer), d.answer(d.fetch(t.Context(), 1, false))} {
		p := r.Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != other ||
			p.CurrentLeader.LeaderEpoch != 4 || len(r.NodeEndpoints) != 1 || r.NodeEndpoints[0].Host != "other" {
			t.Errorf("got %+v", r)
		}
	}
	if n := d.armed.Load(); n != 0 {
		t.Errorf("%d timers are left", n)
	}
}

func TestShareFetchReportsALeaderChangeDuringItsRead(t *testing.T) {
	var duringRead atomic.Pointer[func()]
	fs := faultfs.Wrap(vfs.NewMem(), faultfs.Func(func(op faultfs.Op, _ string) error {
		if f := duringRead.Load(); op == faultfs.ReadAt && f != nil {
			(*f)()
		}
		return nil
	}))
	d := newDeliveriesOn(t, newTestBrokerOn(t, fs, time.Now, nil, func(*replica.Options) {}))
	log, err := d.Replicas.Partition("a", 0)
	d.must(err)
	duringRead.Store(new(func() { d.ShareFetches.Resign(log) }))
	// Without MinBytes, the first read is also the last.
	r := d.answer(d.send(t.Context(), &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"),
		MaxBytes: 1000, MaxRecords: 10, MaxWaitMillis: 1000, Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: topicID("a"), Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}}))
	duringRead.Store(nil)
	if len(r.Topics) != 1 || r.Topics[0].Partitions[0].ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("got %+v", r)
	}
}

func TestShareSessionsHaveLimitedMemory(t *testing.T) {
	d := newDeliveries(t)
	for _, c := range []struct {
		epoch, partitions int32
		want              error
	}{{0, 100, kerr.ShareSessionLimitReached}, {0, 50, nil}, {1, 100, kerr.ShareSessionLimitReached}, {1, 60, nil}} {
		d.epoch = c.epoch
		if got := d.answer(d.fetch(t.Context(), c.partitions, false)).ErrorCode; got != code(c.want) {
			t.Errorf("%+v: error %d", c, got)
		}
	}
}

// lateStore is a store whose reads end when the test says so.
type lateStore struct {
	sharefetch.Store
	reads chan func(sharestate.State, error)
}

func (s lateStore) Read(_ sharestate.Key, _ int32, done func(sharestate.State, error)) {
	s.reads <- done
}

func TestFetchWithoutAMinimumWaitsOnlyForTheLoad(t *testing.T) {
	d := newDeliveries(t)
	store := lateStore{d, make(chan func(sharestate.State, error), 1)}
	d.ShareFetches.Store = store
	answer := d.send(t.Context(), &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: new("m"),
		MaxBytes: 1000, MaxRecords: 10, MaxWaitMillis: 1000, Topics: []kmsg.ShareFetchRequestTopic{
			{TopicID: topicID("a"), Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}})
	waiting(t, answer)
	(<-store.reads)(sharestate.State{StartOffset: 1}, nil)
	if p := d.answer(answer).Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.AcquiredRecords) > 0 {
		t.Errorf("got %+v", p)
	}
}

// watchedContext never ends. It reports when a function stops waiting for that.
type watchedContext struct {
	context.Context
	never, unwatched chan struct{}
}

func (c watchedContext) Done() <-chan struct{} { return c.never }

func (c watchedContext) AfterFunc(func()) func() bool {
	return func() bool {
		close(c.unwatched)
		return true
	}
}

func TestGroupIsForgottenIfItsLoadFailsAfterTheClose(t *testing.T) {
	d := newDeliveries(t)
	m, store := d.ShareFetches, lateStore{d, make(chan func(sharestate.State, error), 1)}
	m.Store = store
	conn := watchedContext{context.Background(), make(chan struct{}), make(chan struct{})}
	session, err := m.Open(conn, "g", "m", []kafka.TopicIDPartition{{TopicID: topicID("a")}})
	d.must(err)
	m.Fetch(t.Context(), &sharefetch.Fetch{Session: session, Acquire: share.AcquireRequest{MaxRecords: 1}, MaxBytes: 1000,
		Find: func(kafka.TopicIDPartition) (*replica.Partition, error) { return d.Replicas.Partition("a", 0) },
		Done: func([]sharefetch.PartitionResult) {}})
	session.Close(nil, func() {})
	(<-store.reads)(sharestate.State{}, sharestate.ErrEarlyRead)
	select {
	case <-conn.unwatched:
	case <-time.After(time.Minute):
		t.Error("the connection still holds the group")
	}
}

// newGroupStore has no start offset yet, and its writes end when the test says so.
type newGroupStore struct {
	*deliveries
	starts chan int64
}

func (newGroupStore) Read(_ sharestate.Key, _ int32, done func(sharestate.State, error)) {
	done(sharestate.State{StartOffset: sharestate.Unset}, nil)
}

func (s newGroupStore) Write(k sharestate.Key, state sharestate.State, done func(error)) {
	s.starts <- state.StartOffset
	s.deliveries.Write(k, state, done)
}

func TestStartOffsetOutlastsAnOutageOfTheStore(t *testing.T) {
	d := newDeliveries(t)
	store := newGroupStore{d, make(chan int64, 10)}
	d.ShareFetches.Store = store
	answer := d.fetch(t.Context(), 1, false)
	for _, result := range []error{coordinator.ErrNotAvailable, nil} {
		if start := <-store.starts; start != 1 {
			t.Fatalf("the start offset is %d", start)
		}
		ask[*kmsg.ProduceResponse](d.testBroker, produceRequest(t, "a", acksLeader, 0))
		waiting(t, answer)
		(<-d.writes)(result)
	}
	if got := d.answer(answer).Topics[0].Partitions[0].AcquiredRecords; len(got) == 0 || got[0].FirstOffset != 1 {
		t.Errorf("got %+v", got)
	}
}

func TestPartitionIsDroppedIfItsStartOffsetIsRejected(t *testing.T) {
	d := newDeliveries(t)
	d.ShareFetches.Store = newGroupStore{d, make(chan int64, 10)}
	answer := d.fetch(t.Context(), 1, false)
	written := <-d.writes
	ask[*kmsg.ProduceResponse](d.testBroker, produceRequest(t, "a", acksLeader, 0))
	written(sharestate.ErrFencedLeaderEpoch)
	eventually.True(t, "no share partition", func() bool { return d.ShareFetches.Stats().Partitions == 0 })
	d.ShareFetches.Close() // ends the wait
	if p := d.answer(answer).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("got %+v", p)
	}
}
