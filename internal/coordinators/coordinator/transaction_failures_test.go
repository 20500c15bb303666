package coordinator

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/test/harness/must"
)

const transactionTimeout = 10 * time.Second

// openTransaction returns a coordinator on which "t" began a transaction a second ago, and wrote to one partition.
func openTransaction(t *testing.T) (w *txnFixture, p txn.Producer) {
	w = newTxnFixture(t, 1)
	w.must(func(done func(error)) {
		w.coord.Init("t", int32(transactionTimeout.Milliseconds()), txn.NoProducer,
			func(got txn.Producer, err error) { p = got; done(err) })
	})
	w.must(func(done func(error)) { w.coord.Add("t", p, []kafka.TopicPartition{dataTP(0)}, 2, done) })
	if err := w.data[dataTP(0)].data(p, "a", 0); err != nil {
		t.Fatal(err)
	}
	return w, p
}

func (w *txnFixture) commit(p txn.Producer) *responses {
	got := new(responses)
	w.coord.End("t", p, true, 2, errorTo[txn.Producer](got))
	w.settle(w.t)
	return got
}

// expectState allows a second for retries first.
func (w *txnFixture) expectState(want txn.State) {
	w.t.Helper()
	w.pass(w.t, time.Second)
	var got txn.State
	w.must(func(done func(error)) {
		w.coord.Describe("t", func(d txn.Description, err error) { got = d.State; done(err) })
	})
	if got != want {
		w.t.Fatalf("the transaction is in state %s, want %s", got, want)
	}
}

// heldMarkers leaves the response to each marker to the test.
type heldMarkers struct {
	sent    []Marker
	respond func([]error) // to the last one
}

func (h *heldMarkers) Write(m Marker, _ []kafka.TopicPartition, done func([]error)) {
	h.sent, h.respond = append(h.sent, m), done
}

func (w *txnFixture) holdMarkers() *heldMarkers {
	h := new(heldMarkers)
	w.coord.o.Markers = h
	return h
}

func TestMarkersWaitUntilThePrepareRecordIsReplicated(t *testing.T) {
	w, p := openTransaction(t)
	markers := w.holdMarkers()
	w.log.behind = true
	got := w.commit(p)
	w.pass(t, time.Minute)
	got.expect(t, ErrNotAvailable)
	if len(markers.sent) > 0 {
		t.Fatalf("sent %+v, although the next coordinator may abort the transaction", markers.sent)
	}
	w.log.commit()
	w.settle(t)
	want := Marker{Producer: txn.Producer{ID: p.ID, Epoch: p.Epoch + 1}, Commit: true, CoordinatorEpoch: 1, Version: 2}
	if !slices.Equal(markers.sent, []Marker{want}) {
		t.Errorf("sent %+v, want %+v", markers.sent, want)
	}
}

func TestResponsesToMarkers(t *testing.T) {
	for name, c := range map[string]struct {
		err      error
		state    txn.State
		attempts int
	}{
		"written":           {nil, txn.CompleteCommit, 1},
		"newer producer":    {kerr.InvalidProducerEpoch, txn.CompleteCommit, 1},
		"newer coordinator": {kerr.TransactionCoordinatorFenced, txn.PrepareCommit, 1},
		"fenced locally":    {&producerstate.TransactionCoordinatorFencedError{}, txn.PrepareCommit, 1},
		"other leader":      {kerr.NotLeaderForPartition, txn.PrepareCommit, 2},
		"unknown partition": {kerr.UnknownTopicOrPartition, txn.PrepareCommit, 2},
		"not replicated":    {ErrTimedOut, txn.PrepareCommit, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w, p := openTransaction(t)
			markers := w.holdMarkers()
			w.commit(p).expect(t, nil)
			markers.respond([]error{c.err})
			w.expectState(c.state)
			if len(markers.sent) != c.attempts {
				t.Errorf("%d attempts, want %d", len(markers.sent), c.attempts)
			}
		})
	}
}

func TestMarkerResponseToAnEarlierCoordinatorIsIgnored(t *testing.T) {
	w, p := openTransaction(t)
	markers := w.holdMarkers()
	w.commit(p).expect(t, nil)
	late, end := markers.respond, w.log.end
	w.coord.runtime.Elect(0, 7, w.log)
	w.settle(t)
	late([]error{nil})
	w.expectState(txn.PrepareCommit)
	if w.log.end != end || markers.sent[1].CoordinatorEpoch != 7 {
		t.Errorf("appended %d records, and sent %+v", w.log.end-end, markers.sent)
	}
	markers.respond([]error{nil})
	w.expectState(txn.CompleteCommit)
}

// A broker that tries to step aside rejects appends as if it did not lead, and may then stay the leader.
func TestCompleteRecordIsRetried(t *testing.T) {
	for _, cause := range []error{replica.ErrNotEnoughReplicas, replica.ErrNotLeader} {
		w, p := openTransaction(t)
		markers := w.holdMarkers()
		w.commit(p).expect(t, nil)
		w.log.reject = cause
		markers.respond([]error{nil})
		w.expectState(txn.PrepareCommit)
		w.log.reject = nil
		w.expectState(txn.CompleteCommit)
	}
}

func TestTransactionCompletesAfterItsTopicIsDeleted(t *testing.T) {
	w, p := openTransaction(t)
	w.holdMarkers()
	w.image = testImage(t, map[string]int{kafka.TransactionsTopic: 1})
	w.commit(p).expect(t, nil)
	w.expectState(txn.CompleteCommit)
}

func TestAbortAfterATimeoutIsRetried(t *testing.T) {
	w, _ := openTransaction(t)
	w.log.reject = replica.ErrNotEnoughReplicas
	w.pass(t, transactionTimeout)
	w.expectState(txn.Ongoing)
	w.log.reject = nil
	w.expectState(txn.CompleteAbort)
}

func TestTimeoutDuringAnUnreplicatedWriteStillAborts(t *testing.T) {
	w, p := openTransaction(t)
	w.log.behind = true
	w.coord.Add("t", p, []kafka.TopicPartition{dataTP(1)}, 2, func(error) {})
	w.pass(t, transactionTimeout)
	w.log.behind = false
	w.log.commit()
	w.expectState(txn.CompleteAbort)
}

// Timers follow the monotonic clock, so one fires before the deadline if the wall clock was set back.
func TestEarlyTimerKeepsTheTransactionTimeout(t *testing.T) {
	for _, early := range []time.Duration{0, time.Second} {
		w, _ := openTransaction(t)
		w.coord.command("t", func(s *transactionShard) *Write {
			s.env.SetTimer(deadlineTimer+"t", w.now.Add(transactionTimeout-time.Second-early))
			return nil
		}, nil)
		w.pass(t, transactionTimeout)
		w.expectState(txn.CompleteAbort)
	}
}

func TestFailedWriteGivesNoProducerEpoch(t *testing.T) {
	w, p := openTransaction(t)
	w.log.reject = replica.ErrNotEnoughReplicas
	var got responses
	done := func(next txn.Producer, err error) {
		got.add(err)
		if next != txn.NoProducer {
			t.Errorf("got %+v with %v", next, err)
		}
	}
	w.coord.Init("new", 1000, txn.NoProducer, done)
	w.coord.Init("t", 1000, txn.NoProducer, done)
	w.coord.End("t", p, true, 2, done)
	w.expectState(txn.Ongoing)
	got.expect(t, repeatError(ErrNotAvailable, 3)...)
}

func TestVerificationAddsNoPartition(t *testing.T) {
	w, p := openTransaction(t)
	a := AddOrVerifyRequest{ID: "t", Producer: p, Partitions: []kafka.TopicPartition{dataTP(0), dataTP(1)}}
	var got responses
	w.coord.AddOrVerify(a, func(each []error) { got = each })
	w.settle(t)
	got.expect(t, nil, txn.ErrAbortable)

	a.Producer.Epoch++
	w.coord.AddOrVerify(a, func(each []error) { got = each })
	w.settle(t)
	got.expect(t, txn.ErrFenced, txn.ErrFenced)
}

func TestTransactionsV2WaitUntilKafkaKnowsOfTheNewCoordinator(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		w, p := openTransaction(t)
		delta := metadata.NewDelta(w.image)
		must.Succeed(t, delta.Replay(metadata.Record{Body: &metadata.RegisterBrokerRecord{BrokerID: 1, Fenced: fenced}}))
		w.image = delta.Image()
		w.start()
		w.settle(t)
		var got responses
		add := func(version int16) { w.coord.Add("t", p, []kafka.TopicPartition{dataTP(1)}, version, got.add) }
		add(0)
		add(version2)
		w.pass(t, kafkaHandoverDelay)
		add(version2)
		w.settle(t)
		if fenced {
			got.expect(t, nil, nil, nil)
		} else {
			got.expect(t, nil, ErrLoading, nil)
		}
	}
}

// The next coordinator may lack the partition, and would never send it a marker.
func TestVerificationFailsIfThePartitionIsNotReplicated(t *testing.T) {
	w, p := openTransaction(t)
	w.log.behind = true
	var got responses
	for _, adding := range []bool{true, true, false} {
		w.coord.AddOrVerify(AddOrVerifyRequest{ID: "t", Producer: p, Partitions: []kafka.TopicPartition{dataTP(1)},
			Adding: adding},
			func(each []error) { got.add(each[0]) })
	}
	w.pass(t, time.Minute)
	got.expect(t, repeatError(ErrNotAvailable, 3)...)
}

func TestAdmissionWaitsBrieflyForThePreviousTransaction(t *testing.T) {
	w, p := openTransaction(t)
	w.coord.o.AddPartitionsBackoff, w.coord.o.AddPartitionsTimeout = 20*time.Millisecond, 100*time.Millisecond
	w.holdMarkers()
	got := w.commit(p)
	p.Epoch++
	w.coord.AddOrVerify(AddOrVerifyRequest{ID: "t", Producer: p, Partitions: []kafka.TopicPartition{dataTP(0)},
		Adding: true},
		func(each []error) { got.add(each[0]) })
	w.pass(t, 99*time.Millisecond)
	got.expect(t, nil)
	w.pass(t, time.Millisecond)
	got.expect(t, txn.ErrConcurrent)
}

func TestLeadersThatAddPartitionsAtOnceNeedNoRetry(t *testing.T) {
	w, p := openTransaction(t)
	w.log.behind = true
	var got responses
	for i := range 3 {
		w.coord.Add("t", p, []kafka.TopicPartition{dataTP(1 + i)}, 2, got.add)
	}
	w.settle(t)
	got.expect(t)
	for range 3 {
		w.log.commit()
		w.settle(t)
	}
	got.expect(t, nil, nil, nil)
}

func TestTransactionRequestsThatReachNoShard(t *testing.T) {
	w := newTxnFixture(t, 1)
	var got responses
	expect := func(id string, want error) {
		t.Helper()
		w.coord.Init(id, 900_000, txn.NoProducer, errorTo[txn.Producer](&got))
		w.coord.Add(id, txn.Producer{}, nil, 2, got.add)
		w.coord.Verify(id, txn.Producer{}, nil, errorTo[[]error](&got))
		w.coord.End(id, txn.Producer{}, true, 2, errorTo[txn.Producer](&got))
		w.coord.Describe(id, errorTo[txn.Description](&got))
		got.expect(t, repeatError(want, 5)...)
	}
	expect("", txn.ErrInvalidRequest)
	expect("t", ErrLoading)
	w.coord.Init("t", 0, txn.NoProducer, errorTo[txn.Producer](&got))
	w.coord.Init("t", 900_001, txn.NoProducer, errorTo[txn.Producer](&got))
	w.coord.List(txn.Filter{}, errorTo[[]txn.Listed](&got))
	got.expect(t, txn.ErrInvalidTimeout, txn.ErrInvalidTimeout, ErrLoading)
	w.image = metadata.NewImage()
	expect("t", ErrNotCoordinator)
}

func TestCloseFailsWaitingTransactions(t *testing.T) {
	w, p := openTransaction(t)
	w.log.behind = true
	got := w.commit(p)
	w.coord.Close()
	w.settle(t)
	got.expect(t, ErrNotCoordinator)
}

// Each request of an id must see the one before it, even if both would fit into one batch.
func TestQueuedRequestsCannotBothEndATransaction(t *testing.T) {
	w, p := openTransaction(t)
	got := new(responses)
	w.coord.End("t", p, true, 2, errorTo[txn.Producer](got))
	w.coord.End("t", p, false, 2, errorTo[txn.Producer](got))
	w.expectState(txn.CompleteCommit)
	got.expect(t, nil, txn.ErrConcurrent)
}
