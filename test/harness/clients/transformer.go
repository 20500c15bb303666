package clients

import "testing"

// Transformer is an instance of an exactly-once application. It consumes a topic, and writes each value with its own id
// and a space in front to the same partition of another topic. It commits the offsets in the same transaction. The id
// is also that of its group and its transactions. The drivers of librdkafka and the Java client support it.
//
// The clients have their default configs. The instance aborts and repeats a transaction if the library asks for that.
// After a fatal error, or a call that ignores its timeout, it reports a [Failure] and continues with a new producer.
type Transformer struct {
	ID string

	driver *Driver
}

// StartTransformer starts an instance in the background.
func (d *Driver) StartTransformer(t *testing.T, id, input, output string) *Transformer {
	t.Helper()
	d.Call(t, Request{Do: "transformer", ID: id, From: input, Topic: output})
	return &Transformer{ID: id, driver: d}
}

// TakeFailures returns the failures since it was last called.
func (tr *Transformer) TakeFailures(t *testing.T) []Failure {
	t.Helper()
	return tr.driver.Call(t, Request{Do: "report", ID: tr.ID}).Failures
}

// Finish stops the instance after its current transaction.
func (tr *Transformer) Finish(t *testing.T) {
	t.Helper()
	tr.driver.Call(t, Request{Do: "finish", ID: tr.ID})
}
