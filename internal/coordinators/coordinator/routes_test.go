package coordinator

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// otherBroker hands its requests to the test. It also stands for the local partitions, and refuses their markers.
type otherBroker struct {
	requests  chan kmsg.Request
	responses chan kmsg.Response
}

func (b otherBroker) Request(_ context.Context, r kmsg.Request) (kmsg.Response, error) {
	b.requests <- r
	if response, open := <-b.responses; open {
		return response, nil
	}
	return nil, net.ErrClosed
}

func (b otherBroker) Close() { close(b.responses) }

func (otherBroker) Write(_ Marker, partitions []kafka.TopicPartition, done func([]error)) {
	done(repeated(errBroken, len(partitions)))
}

// newRoutes returns the routes of broker 2. Broker 1 leads everything.
func newRoutes(t *testing.T) (*Routes, otherBroker) {
	d := metadata.NewDelta(testImage(t, map[string]int{dataTP(0).Topic: 2, kafka.TransactionsTopic: 1}))
	if err := d.Replay(metadata.Record{Body: &metadata.RegisterBrokerRecord{BrokerID: 1}}); err != nil {
		t.Fatal(err)
	}
	image, other := d.Image(), otherBroker{make(chan kmsg.Request, 10), make(chan kmsg.Response)}
	r := &Routes{NodeID: 2, Image: func() *metadata.Image { return image }, Local: other,
		Logger: slog.New(slog.DiscardHandler), Connect: func(*metadata.Broker) (Conn, error) { return other, nil }}
	t.Cleanup(r.Close)
	return r, other
}

func TestMarkersForAnotherBroker(t *testing.T) {
	r, other := newRoutes(t)
	answers := make(chan []error, 10)
	write := func(producerID int64, partitions ...kafka.TopicPartition) {
		r.Write(Marker{Producer: txn.Producer{ID: producerID}}, partitions, func(errs []error) { answers <- errs })
	}
	write(7, dataTP(1), dataTP(9), dataTP(0))
	<-other.requests
	for _, producerID := range []int64{8, 8, 9} {
		write(producerID, dataTP(0))
	}
	other.responses <- &kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{{ProducerID: 7,
		Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{{Topic: dataTP(0).Topic,
			Partitions: []kmsg.WriteTxnMarkersResponseMarkerTopicPartition{{Partition: 0}}}}}}}
	wantAnswers(t, <-answers, kerr.NetworkException, errBroken, nil) // a missing answer is no success

	next := (<-other.requests).(*kmsg.WriteTxnMarkersRequest).Markers
	if len(next) != 2 || next[0].ProducerID != 8 || next[1].ProducerID != 9 {
		t.Errorf("the next request has %+v, want one marker of each waiting producer", next)
	}
	r.Apply(nil, metadata.NewImage()) // the broker has left
	for range 3 {
		wantAnswers(t, <-answers, kerr.NetworkException)
	}
}

func TestAdmissionAtAnotherBroker(t *testing.T) {
	r, other := newRoutes(t)
	c := NewTransactions(TransactionsOptions{Image: r.Image, Routes: r, Clock: time.Now, Timer: replica.RealTimer,
		AdmitRetryMax: time.Hour})
	defer c.Close()
	respond := func(code int16) {
		if asked := (<-other.requests).(*kmsg.AddPartitionsToTxnRequest).Transactions; !asked[0].VerifyOnly {
			t.Errorf("the request adds partitions: %+v", asked)
		}
		other.responses <- &kmsg.AddPartitionsToTxnResponse{Transactions: []kmsg.AddPartitionsToTxnResponseTransaction{{
			TransactionalID: "a", Topics: []kmsg.AddPartitionsToTxnResponseTransactionTopic{{Topic: dataTP(0).Topic,
				Partitions: []kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{{ErrorCode: code}}}}}}}
	}
	for code, want := range map[int16]error{0: nil, kerr.ProducerFenced.Code: txn.ErrFenced,
		kerr.TransactionAbortable.Code: txn.ErrAbortable, kerr.NotCoordinator.Code: kerr.NotCoordinator} {
		answers := make(chan []error, 1)
		c.Admit(Admission{ID: "a", Partitions: []kafka.TopicPartition{dataTP(0)}}, func(e []error) { answers <- e })
		respond(kerr.ConcurrentTransactions.Code)
		respond(code)
		wantAnswers(t, <-answers, want)
	}
}
