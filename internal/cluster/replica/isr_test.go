package replica

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

func (w *testCluster) expectError(what string, got, want error) {
	w.t.Helper()
	if !errors.Is(got, want) {
		w.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// fetchAt is a follower's fetch without epochs.
func fetchAt(follower int32, offset int64) ReadRequest {
	return ReadRequest{Replica: follower, Offset: offset, LeaderEpoch: NoEpoch, LastFetchedEpoch: NoEpoch, BrokerEpoch: -1,
		MaxBytes: 1 << 20}
}

func (n *node) readError(r ReadRequest) error {
	result, err := n.p.Read(r)
	result.Slice.Release()
	return err
}

func TestOutcomesOfAnAppendWithAcksAll(t *testing.T) {
	for want, event := range map[error]func(*testCluster){
		nil:                 func(w *testCluster) { w.nodes[2].catchUp() },
		ErrNotLeader:        func(w *testCluster) { w.elect(1, 0, 1, 2) },
		ErrNotReplicated:    func(*testCluster) { time.Sleep(time.Minute) },
		commitlog.ErrFailed: func(w *testCluster) { w.leader().p.fail(commitlog.ErrFailed) },
		ErrUnknownPartition: (*testCluster).deleteTopic,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, 0)
			l, got := w.leader(), make(chan error, 1)
			info := l.write(1)
			go func() { got <- l.AwaitReplicated(t.Context(), l.p, info, time.Minute) }()
			w.elect(0, 0, 1, 2) // a new epoch of the same leader does not end the wait
			w.publish()
			w.nodes[1].catchUp()
			synctest.Wait()
			if len(got) > 0 {
				t.Fatalf("got %v while a member of the ISR lacks the record", <-got)
			}
			event(w)
			w.publish()
			synctest.Wait()
			if len(got) == 0 {
				t.Fatalf("still waiting for %v", want)
			}
			w.expectError("the append", <-got, want)
		})
	}
}

func TestISRShrinksBelowTheMinimumAfterAnAppend(t *testing.T) {
	w := newTestCluster(t, 0)
	info := w.leader().write(1)
	w.run(1)
	w.setISR(0)
	w.publish()
	_, err := w.leader().p.Replicated(info.LeaderEpoch, info.LastOffset)
	w.expectError("the append", err, ErrTooFewAfterAppend)
}

func TestRetriedBatchIsAcknowledgedByTheNextLeader(t *testing.T) {
	w, o := newTestCluster(t, 0), record.BuilderOptions{ProducerID: 7}
	_, _, err := w.leader().produce(1, o)
	w.must(err)
	w.run(1, 2)
	w.elect(1, 0, 1, 2)
	w.publish()
	info, _, err := w.leader().produce(1, o)
	w.must(err)
	if done, err := w.leader().p.Replicated(info.LeaderEpoch, info.LastOffset); !done || !info.Duplicate {
		t.Errorf("%+v: %v, %v", info, done, err)
	}
}

func TestFetchesThatDoNotAdvanceTheHighWatermark(t *testing.T) {
	for name, change := range map[string]func(*ReadRequest){
		"past the log end":   func(r *ReadRequest) { r.Offset = 3 },
		"diverging log":      func(r *ReadRequest) { r.LastFetchedEpoch = 0 },
		"unknown epoch":      func(r *ReadRequest) { r.LastFetchedEpoch = 2 },
		"stale leader epoch": func(r *ReadRequest) { r.LeaderEpoch = 0 },
		"stale broker epoch": func(r *ReadRequest) { r.BrokerEpoch = 0 },
		"end of a long poll": func(r *ReadRequest) { r.Waited = true },
		"no replica":         func(r *ReadRequest) { r.Replica = 9 },
		"the leader":         func(r *ReadRequest) { r.Replica = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestCluster(t, 0)
			l, r := w.leader(), fetchAt(1, 2)
			l.write(1)
			w.elect(0, 0, 1)
			w.publish()
			l.write(1)
			change(&r)
			_ = l.readError(r) // some are rejected, and the others only ignored
			l.expectHighWatermark(0)
			w.must(l.readError(fetchAt(1, 2)))
			l.expectHighWatermark(2)
		})
	}
}

// A follower may have truncated its log under a leader that this broker's metadata has skipped.
func TestNewLeaderEpochForgetsTheFollowersOffsets(t *testing.T) {
	w := newTestCluster(t, 0)
	w.leader().write(1)
	w.nodes[1].catchUp()
	w.elect(0, 0, 1)
	w.publish()
	w.leader().expectHighWatermark(0)
}

func TestFollowersGetTheLagTimeForTheirFirstFetch(t *testing.T) {
	w := newTestCluster(t, 0)
	w.nodes[1].fetch() // it is at the log end, so it needs no further fetch
	for _, c := range []struct {
		wait time.Duration
		isr  []int32
	}{{lagTime, []int32{0, 1, 2}}, {time.Millisecond, []int32{0, 1}}} {
		w.pass(c.wait)
		w.leader().p.checkLag()
		w.leader().propose()
		w.expectISR(c.isr...)
	}
}

func TestStaleAlterPartitionResponseLeavesTheISR(t *testing.T) {
	for name, change := range map[string]func(*testCluster, *controller.AlteredPartition){
		"other leader epoch":    func(_ *testCluster, a *controller.AlteredPartition) { a.LeaderEpoch++ },
		"older partition epoch": func(_ *testCluster, a *controller.AlteredPartition) { a.PartitionEpoch = 0 },
		"newer metadata":        func(w *testCluster, _ *controller.AlteredPartition) { w.setISR(0, 1); w.publish() },
		"lost leadership":       func(w *testCluster, _ *controller.AlteredPartition) { w.elect(1, 0, 1); w.publish() },
	} {
		w := joining(t)
		l := w.leader()
		sent := l.cluster.proposals.take()
		result, err := w.decide(l.cluster.alterPartitionRequest(sent))
		change(w, &result.Partitions[0])
		if l.cluster.handleResults(sent, result, err) || l.p.State().inSync(2) {
			t.Errorf("%s: sent again, or applied: %+v", name, l.p.State())
		}
	}
}

func TestLateRejectionLeavesTheNextProposalOpen(t *testing.T) {
	w := joining(t)
	l := w.leader()
	late := l.cluster.proposals.take()
	w.setISR(0, 1)
	w.publish()
	w.nodes[2].fetch()
	l.cluster.handleResults(late, controller.AlterPartitionResult{
		Partitions: []controller.AlteredPartition{{Err: &controller.Error{Reason: kerr.IneligibleReplica}}}}, nil)
	l.cluster.handleResults(l.cluster.proposals.take(), controller.AlterPartitionResult{}, nil) // an incomplete response
	l.propose()
	w.expectISR(0, 1, 2)
}

// KIP-903: the controller must be able to reject a follower that has restarted since its fetch.
func TestAlterPartitionNamesTheBrokerEpochs(t *testing.T) {
	w := newTestCluster(t, 0)
	w.setISR(0)
	w.publish()
	w.nodes[1].fetch()
	r := w.leader().cluster
	want := []controller.ISRMember{{BrokerID: 0, BrokerEpoch: w.brokers[0].BrokerEpoch},
		{BrokerID: 1, BrokerEpoch: w.brokers[1].BrokerEpoch}}
	if got := r.alterPartitionRequest(r.proposals.take()).Proposals[0].ISR; !slices.Equal(got, want) {
		t.Errorf("proposed %v, want %v", got, want)
	}
}

func TestHighWatermarkWaitsForACaughtUpFollowerWhileItMayJoin(t *testing.T) {
	for name, event := range map[string]func(*testCluster){
		"lags": func(w *testCluster) {
			w.pass(2 * lagTime)
			w.leader().p.changed(allWatchersIf(w.leader().p.checkLag()))
		},
		"fenced":     func(w *testCluster) { w.setFenced(2, true) },
		"restarted":  func(w *testCluster) { w.crash(2, 1) },
		"reassigned": func(w *testCluster) { w.partition.Replicas = []int32{0, 1}; w.setISR(0, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestCluster(t, 0)
			w.nodes[2].fetch()
			w.setISR(0, 1)
			w.publish()
			w.leader().write(1)
			w.nodes[1].catchUp()
			w.leader().expectHighWatermark(0)
			woken := false
			w.leader().p.Watch(&Watcher{Moved: func() { woken = true }})
			event(w)
			w.publish()
			w.leader().expectHighWatermark(1)
			if !woken {
				t.Error("waiting requests were not woken")
			}
		})
	}
}

func TestProposalsAboveTheLimitGoIntoTheNextRequest(t *testing.T) {
	q := &joining(t).leader().cluster.proposals
	q.add(slices.Repeat(q.take(), maxProposals+1)...)
	if first, second := len(q.take()), len(q.take()); first != maxProposals || second != 1 {
		t.Errorf("the requests have %d and %d proposals", first, second)
	}
}

func TestLagCountsFromTheLastFetchAtTheLogEnd(t *testing.T) {
	w := newTestCluster(t, 0)
	l := w.leader()
	w.pass(lagTime)
	w.must(l.readError(fetchAt(1, 0)))
	l.write(1)
	w.pass(lagTime)
	l.p.checkLag()
	l.propose()
	w.expectISR(0, 1)
}

// Follower 1 always reaches the log end of its previous fetch. Follower 2 fetches as often, but falls behind.
func TestSlowFollowerLeavesTheISRAlthoughItFetches(t *testing.T) {
	w := newTestCluster(t, 0)
	l := w.leader()
	for i := range int64(10) {
		w.pass(lagTime / 3)
		l.write(1, 1)
		w.must(errors.Join(l.readError(fetchAt(1, 2*i)), l.readError(fetchAt(2, i))))
		l.p.checkLag()
		l.propose()
	}
	w.expectISR(0, 1)
}

func TestFollowerWithoutABrokerEpochMayJoin(t *testing.T) {
	w := newTestCluster(t, 0)
	w.setISR(0)
	w.publish()
	stale := fetchAt(1, 0)
	stale.BrokerEpoch = 0
	w.expectError("a stale broker epoch", w.leader().readError(stale), ErrNotLeader)
	w.must(w.leader().readError(fetchAt(2, 0)))
	w.leader().propose()
	w.expectISR(0, 2)
}
