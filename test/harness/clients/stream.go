package clients

import (
	"testing"
	"time"
)

// maxPending limits the unacknowledged records of a partition. Beyond it, a [Stream] skips that partition, so that no
// backlog grows on a busy machine.
const maxPending = 50

// Stream is a producer that sends one record to each partition of a topic at an interval, without waiting for the
// responses. The drivers of librdkafka and the Java client support it.
//
// The producer has the library's defaults, except that it never gives up on a record because of a timeout. So any error
// is fatal: the driver reports it, and continues with a new producer and new records.
type Stream struct {
	Acks     []Ack // in the order of their arrival
	Failures []Failure

	driver *Driver
	topic  string
}

// Ack is the acknowledgement of a record.
type Ack struct {
	Number     int // the record's value, which is unique in its topic
	Partition  int32
	Sent, Time int64 // Unix milliseconds
}

// Failure is an error that ended a producer.
type Failure struct {
	Time  int64 // Unix milliseconds; of the start of the call if Hung is set
	Error string
	Hung  bool // the call that adds offsets to a transaction has not completed
}

// StartStream starts a producer that is either idempotent with acks=all, or has acks=1.
func (d *Driver) StartStream(t *testing.T, topic string, partitions int, idempotent bool, every time.Duration) *Stream {
	t.Helper()
	d.Call(t, Request{Do: "stream", ID: topic, Topic: topic, Partitions: partitions, Idempotent: idempotent,
		Interval: every.Milliseconds(), Count: maxPending})
	return &Stream{driver: d, topic: topic}
}

// Update fetches the latest acknowledgements and failures.
func (s *Stream) Update(t *testing.T) {
	t.Helper()
	r := s.driver.Call(t, Request{Do: "report", ID: s.topic})
	s.Acks, s.Failures = append(s.Acks, r.Acks...), append(s.Failures, r.Failures...)
}

// Finish stops the producer, and waits for the results of all its records.
func (s *Stream) Finish(t *testing.T) {
	t.Helper()
	s.driver.Call(t, Request{Do: "finish", ID: s.topic})
	s.Update(t)
}
