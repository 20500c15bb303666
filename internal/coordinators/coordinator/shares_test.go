package coordinator

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/trial"
)

// prunedLog is a memLog whose start can move.
type prunedLog struct{ *memLog }

func (l prunedLog) Prune(offset int64) error {
	l.start = max(l.start, offset)
	return nil
}

// shareFixture is a store and its coordinator, with one partition of __share_group_state.
type shareFixture struct {
	*machinery
	*ShareStore
	t       *testing.T
	image   *metadata.Image
	log     prunedLog
	epoch   int32
	results []error
}

const upkeepEvery = time.Minute

func newShareFixture(t *testing.T) *shareFixture {
	w := &shareFixture{machinery: newMachinery(), t: t, log: prunedLog{newMemLog()},
		image: testImage(t, map[string]int{"data": 3, kafka.ShareStateTopic: 1})}
	w.ShareStore = NewShareStore(NewShares(SharesOptions{Image: func() *metadata.Image { return w.image },
		Clock: w.clock, Timer: w.timer, Go: w.run, UpdatesPerSnapshot: 5, SnapshotEvery: upkeepEvery,
		PruneEvery: upkeepEvery}), nil)
	w.elect()
	return w
}

func (w *shareFixture) elect() {
	w.epoch++
	w.local.runtime.Elect(0, w.epoch, w.log)
}

func (w *shareFixture) key(partition int32) sharestate.Key {
	return sharestate.Key{Group: "g", TopicID: w.image.Topic("data").ID, Partition: partition}
}

func (w *shareFixture) note(err error) { w.results = append(w.results, err) }

// expect lets time pass, and compares the responses since the last call.
func (w *shareFixture) expect(d time.Duration, want ...error) {
	w.t.Helper()
	w.pass(w.t, d)
	wantResults(w.t, w.results, want...)
	w.results = nil
}

func (w *shareFixture) read(k sharestate.Key) (state sharestate.State) {
	w.t.Helper()
	w.Read(k, sharestate.Unset, func(s sharestate.State, err error) { state = s; w.note(err) })
	w.expect(time.Second, nil)
	return state
}

func (w *shareFixture) expectNoTimers() {
	w.t.Helper()
	if next := w.nextTimer(w.now.Add(1000 * time.Hour)); next != nil {
		w.t.Fatalf("a timer is due in %v", next.at.Sub(w.now))
	}
}

func acknowledged(start, offset int64) sharestate.State {
	return sharestate.State{StartOffset: start,
		Batches: []sharestate.Batch{{First: offset, Last: offset, Delivery: sharestate.Acknowledged, Count: 1}}}
}

func TestShareUpkeepEnds(t *testing.T) {
	w := newShareFixture(t)
	w.expect(0)
	w.expectNoTimers()
	for partition := range int32(3) {
		w.Initialize(w.key(partition), 0, 0, w.note)
	}
	w.Write(w.key(1), acknowledged(2, 4), w.note)
	w.expect(4*upkeepEvery, nil, nil, nil, nil)
	w.expectNoTimers()
	if w.log.start != 4 || w.log.end != 7 || w.local.Held.Load() != 3 {
		t.Errorf("the log has the offsets %d to %d, want one fresh snapshot of each", w.log.start, w.log.end-1)
	}
	w.elect()
	if got := w.read(w.key(1)); got.StartOffset != 2 || len(got.Batches) != 1 || w.local.Held.Load() != 3 {
		t.Errorf("the pruned log holds %+v", got)
	}
}

func TestShareLogIsPrunedOnlyBehindReplicatedSnapshots(t *testing.T) {
	w := newShareFixture(t)
	w.Initialize(w.key(0), 0, 0, w.note)
	w.expect(time.Second, nil)
	w.log.behind = true
	w.expect(5 * upkeepEvery)
	if w.log.start != 0 || w.log.end != 2 {
		t.Fatalf("the log has the offsets %d to %d, want both snapshots", w.log.start, w.log.end-1)
	}
	w.log.commit()
	w.expect(2 * upkeepEvery)
	if w.log.start != 1 {
		t.Errorf("the log starts at %d after the replication", w.log.start)
	}
}

func TestShareStateOfDeletedTopicsIsDropped(t *testing.T) {
	for _, told := range []bool{true, false} {
		w := newShareFixture(t)
		k := w.key(0)
		w.Initialize(k, 0, 0, w.note)
		w.expect(time.Second, nil)
		d := metadata.NewDelta(w.image)
		if err := d.Replay(metadata.Record{Body: &metadata.RemoveTopicRecord{TopicID: k.TopicID}}); err != nil {
			t.Fatal(err)
		}
		wait := time.Duration(0)
		w.image = d.Image()
		if !told {
			w.elect() // a shard that is loading misses the news
			wait = upkeepEvery
		}
		w.local.TopicsDeleted(map[kafka.UUID]bool{k.TopicID: true})
		w.Summary(k, func(_ sharestate.State, err error) { w.note(err) })
		w.expect(wait+time.Second, sharestate.ErrUnknownPartition)
		if w.local.Held.Load() != 0 {
			t.Errorf("told: %v: the state is still there", told)
		}
	}
}

// A new coordinator may load state before its metadata has the topic.
func TestShareStateStaysIfItsTopicArrivesBeforeTheTombstone(t *testing.T) {
	w := newShareFixture(t)
	k, newer := w.key(0), w.image
	w.Initialize(k, 0, 0, w.note)
	w.expect(time.Second, nil)
	d := metadata.NewDelta(w.image)
	if err := d.Replay(metadata.Record{Body: &metadata.RemoveTopicRecord{TopicID: k.TopicID}}); err != nil {
		t.Fatal(err)
	}
	w.image, w.now = d.Image(), w.now.Add(upkeepEvery)
	w.nextTimer(w.now).f()
	w.local.runtime.Do(0, Command[*shareShard]{Run: func(*shareShard) *Write {
		w.image = newer
		return nil
	}})
	w.settle(t)
	if w.local.Held.Load() != 1 {
		t.Error("the state is gone")
	}
}

func TestShareStoreCreatesTheTopicAndGivesUp(t *testing.T) {
	w := newShareFixture(t)
	k, complete, asked := w.key(0), w.image, 0
	w.image = metadata.NewImage()
	w.CreateTopicWith(func() { asked++ })
	w.Initialize(k, 0, 0, w.note)
	w.expect(shareRetryTimeout - time.Second)
	w.expect(2*time.Second, ErrNotAvailable)
	if asked < 2 || asked > 21 {
		t.Errorf("asked for the topic %d times in 21 s", asked)
	}
	w.Initialize(k, 0, 0, w.note)
	w.expect(time.Second)
	w.image = complete
	w.expect(time.Second, nil)
	w.Write(k, sharestate.State{StateEpoch: -2}, w.note)
	w.expect(0, sharestate.ErrFencedStateEpoch)
}

// TestShareWritesKeepTheirOrder loses the coordinator and rejects appends at random. A write that overtook another
// would move the start offset back, or lose a batch.
func TestShareWritesKeepTheirOrder(t *testing.T) {
	const writes = 60
	for seed := range trial.Seeds(t, 20) {
		w := newShareFixture(t)
		w.rng = rand.New(rand.NewPCG(seed, 85))
		w.Initialize(w.key(0), 0, 0, w.note)
		var order []int64
		for i := range int64(writes) {
			w.Write(w.key(0), acknowledged(i, 1000+2*i), func(err error) { w.note(err); order = append(order, i) })
			switch w.rng.IntN(8) {
			case 0:
				w.settle(t)
				w.elect()
			case 1:
				w.log.reject = replica.ErrNotEnoughReplicas
			case 2, 3:
				w.log.reject = nil
			case 4, 5:
				w.pass(t, 20*time.Millisecond)
			}
		}
		w.log.reject = nil
		w.expect(2*time.Second, make([]error, 1+writes)...)
		if got := w.read(w.key(0)); got.StartOffset != writes-1 || len(got.Batches) != writes || !slices.IsSorted(order) {
			t.Fatalf("seed %d: answered in the order %v, and stored %+v", seed, order, got)
		}
		if w.log.end > writes || len(w.queues) > 0 {
			t.Errorf("seed %d: %d records, and %d queues are left", seed, w.log.end, len(w.queues))
		}
	}
}

func TestClosedShareStoreStopsWaiting(t *testing.T) {
	image := metadata.NewImage()
	s := NewShareStore(NewShares(SharesOptions{Image: func() *metadata.Image { return image }, Clock: time.Now,
		Timer: func(time.Duration, func()) func() { return func() {} }}), nil)
	defer s.local.Close()
	results := make(chan error)
	for range 2 {
		s.Delete(sharestate.Key{}, func(err error) { results <- err })
	}
	s.Close()
	wantResults(t, []error{<-results, <-results}, ErrNotAvailable, ErrNotAvailable)
}

func TestShareStateInMemory(t *testing.T) {
	w := newShareFixture(t)
	o := w.local.o
	o.InMemory, o.InitializeOnRead = true, true
	w.ShareStore = NewShareStore(NewShares(o), nil)
	if got := w.read(w.key(0)); got.StartOffset != sharestate.Unset {
		t.Errorf("a new share partition has the state %+v", got)
	}
	w.Write(w.key(0), acknowledged(2, 4), w.note)
	w.expect(0, nil)
	if got := w.read(w.key(0)); got.StartOffset != 2 || w.log.end != 0 {
		t.Errorf("got %+v, and %d records in the topic", got, w.log.end)
	}
}

func TestShareStateAtAnotherBroker(t *testing.T) {
	d := metadata.NewDelta(testImage(t, map[string]int{"data": 3, kafka.ShareStateTopic: 1}))
	if err := d.Replay(metadata.Record{Body: &metadata.RegisterBrokerRecord{BrokerID: 1}}); err != nil {
		t.Fatal(err)
	}
	image, other := d.Image(), otherBroker{make(chan kmsg.Request, 10), make(chan kmsg.Response)}
	r := &Router{NodeID: 2, Image: func() *metadata.Image { return image }, Logger: slog.New(slog.DiscardHandler),
		Connect: func(*metadata.Broker) (peer.Client, error) { return other, nil }}
	defer r.Close()
	s := NewShareStore(NewShares(SharesOptions{Image: r.Image, Clock: time.Now, Timer: replica.RealTimer}), r)
	defer s.local.Close()
	id, states, results := image.Topic("data").ID, make(chan sharestate.State, 4), make(chan error, 4)
	read := func(group string, partition int32) {
		s.Read(sharestate.Key{Group: group, TopicID: id, Partition: partition}, 7, func(state sharestate.State, err error) {
			states <- state
			results <- err
		})
	}
	respond := func(request kmsg.Request, group string, codes ...int16) {
		t.Helper()
		asked, response := request.(*kmsg.ReadShareGroupStateRequest), new(kmsg.ReadShareGroupStateResponse)
		if asked.GroupID != group || len(asked.Topics) != len(codes) || asked.Topics[0].Partitions[0].LeaderEpoch != 7 {
			t.Fatalf("got %+v, want %d partitions of %s", asked, len(codes), group)
		}
		for i, code := range codes {
			response.Topics = append(response.Topics, kmsg.ReadShareGroupStateResponseTopic{TopicID: id,
				Partitions: []kmsg.ReadShareGroupStateResponseTopicPartition{{ErrorCode: code, StateEpoch: 3, StartOffset: 9,
					Partition: asked.Topics[i].Partitions[0].Partition}}})
		}
		other.responses <- response
	}
	read("g", 0)
	for _, code := range []int16{kerr.NotCoordinator.Code, kerr.CoordinatorLoadInProgress.Code,
		kerr.UnknownTopicOrPartition.Code} {
		respond(<-other.requests, "g", code)
	}
	last := <-other.requests
	read("g", 1)
	read("h", 0)
	read("g", 2)
	respond(last, "g", 0)
	respond(<-other.requests, "g", kerr.FencedLeaderEpoch.Code, kerr.ClusterAuthorizationFailed.Code)
	respond(<-other.requests, "h", 0)
	for _, want := range []error{nil, sharestate.ErrFencedLeaderEpoch, kerr.ClusterAuthorizationFailed, nil} {
		if got := <-results; !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	want := sharestate.State{StateEpoch: 3, LeaderEpoch: -1, StartOffset: 9, DeliveryCompleteCount: -1}
	if diff := cmp.Diff(want, <-states); diff != "" {
		t.Error(diff)
	}
}

// Merging a stale write into a valid one would let it pass the fencing.
func TestQueuedShareWritesAreFencedOneByOne(t *testing.T) {
	for want, stale := range map[error]sharestate.State{
		sharestate.ErrFencedStateEpoch:  {StateEpoch: 1, LeaderEpoch: 2, StartOffset: 9},
		sharestate.ErrFencedLeaderEpoch: {StateEpoch: 2, LeaderEpoch: 1, StartOffset: 9},
	} {
		w := newShareFixture(t)
		w.Initialize(w.key(0), 2, 0, w.note)
		w.Read(w.key(0), 2, func(_ sharestate.State, err error) { w.note(err) })
		w.Write(w.key(0), sharestate.State{StateEpoch: 2, LeaderEpoch: 2, StartOffset: 5}, w.note)
		w.Write(w.key(0), stale, w.note)
		w.expect(time.Second, nil, nil, nil, want)
		if got := w.read(w.key(0)); got.StartOffset != 5 {
			t.Errorf("the start offset is %d, want 5", got.StartOffset)
		}
	}
}

func TestOnlyShareWritesThatMoveForwardAreMerged(t *testing.T) {
	request := func(op sharestate.Op, start int64) sharestate.Request {
		return sharestate.Request{Op: op, State: acknowledged(start, 9)}
	}
	write := request(sharestate.Write, 5)
	for _, pair := range [][2]sharestate.Request{
		{write, request(sharestate.Write, 4)},
		{write, request(sharestate.Initialize, 5)},
		{request(sharestate.Initialize, 5), write},
	} {
		if c := (shareCall{Request: pair[0]}); c.merge(pair[1], nil) {
			t.Errorf("merged %+v", pair)
		}
	}
}

func TestReadDoesNotCreateShareState(t *testing.T) {
	w := newShareFixture(t)
	w.Read(w.key(0), 0, func(_ sharestate.State, err error) { w.note(err) })
	w.expect(time.Second, sharestate.ErrEarlyRead)
}

func TestBusyShareLogIsPruned(t *testing.T) {
	w := newShareFixture(t)
	for range 3 {
		w.Initialize(w.key(0), 0, 0, w.note)
		w.expect(upkeepEvery/2, nil)
	}
	if w.log.start == 0 {
		t.Error("each write has postponed the pruning")
	}
}

// A broker that tries to step aside rejects appends as if it did not lead, and may then stay the leader. An idle shard
// has no timer that would repeat the tombstone.
func TestShareTombstoneIsRetried(t *testing.T) {
	for _, cause := range []error{replica.ErrNotEnoughReplicas, replica.ErrNotLeader} {
		w := newShareFixture(t)
		k := w.key(0)
		w.Initialize(k, 0, 0, w.note)
		w.expect(4*upkeepEvery, nil)
		w.expectNoTimers()
		w.log.reject = cause
		w.image = deltaOf(t, w.image, &metadata.RemoveTopicRecord{TopicID: k.TopicID}).Image()
		w.local.TopicsDeleted(map[kafka.UUID]bool{k.TopicID: true})
		w.expect(time.Second)
		if w.local.Held.Load() != 1 {
			t.Fatalf("%v: the state is gone without a tombstone", cause)
		}
		w.log.reject = nil
		w.expect(upkeepEvery)
		if w.local.Held.Load() != 0 {
			t.Errorf("%v: the state is still there", cause)
		}
	}
}
