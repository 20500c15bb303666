// Package exactlyonce runs instances of a consume-transform-produce application on librdkafka and the Java client,
// supplies their input, and checks their output. Each instance is a [clients.Transformer] that reads the whole input.
package exactlyonce

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// The topics of the application.
const (
	InputTopic  = "exactly-once-input"
	OutputTopic = "exactly-once-output"
)

// inputInterval is the time between two input records, and so between two transactions of an instance.
const inputInterval = 500 * time.Millisecond

// Instances is the number of instances on each client.
type Instances struct{ Librdkafka, Java int }

// Usual has enough instances on librdkafka that some hang if a coordinator leaves the metadata too early.
var Usual = Instances{Librdkafka: 6, Java: 2}

// Failure is a failure of an instance.
type Failure struct {
	clients.Failure
	Instance string
}

func (f Failure) String() string {
	return fmt.Sprintf("%s at %s: %s", f.Instance, time.UnixMilli(f.Time).Format(time.TimeOnly), f.Error)
}

// Application is a running application.
type Application struct {
	instances []*clients.Transformer
	client    *kgo.Client
	written   atomic.Int64 // the value of the last input record
	stopInput func()
	records   *records
}

// Start creates the topics on three brokers, and returns when all instances have produced output.
func Start(t *testing.T, c *cluster.Cluster, counts Instances) *Application {
	t.Helper()
	for _, topic := range []string{InputTopic, OutputTopic} {
		c.CreateTopic(t, topic, nil, cluster.DefaultAssignment...)
	}
	var addrs []string
	for _, n := range c.Brokers {
		addrs = append(addrs, n.Addr)
	}
	bootstrap := strings.Join(addrs, ",")
	a := &Application{client: c.Client(t), records: readRecords(t, c)}
	if counts.Librdkafka > 0 {
		driver := clients.StartDriver(t, "librdkafka", clients.Python("librdkafka")(t, bootstrap))
		a.startInstances(t, driver, "librdkafka", counts.Librdkafka)
	}
	if counts.Java > 0 {
		a.startInstances(t, clients.StartDriver(t, "Java", clients.Java(t, bootstrap)), "Java", counts.Java)
	}
	a.startInput(t)
	a.AwaitProgress(t)
	return a
}

func (a *Application) startInstances(t *testing.T, d *clients.Driver, client string, count int) {
	for i := range count {
		id := fmt.Sprint("exactly-once-", client, "-", i)
		a.instances = append(a.instances, d.StartTransformer(t, id, InputTopic, OutputTopic))
	}
}

// startInput does not wait for responses, so that one unavailable partition does not stop the input. It ignores errors,
// because the output is compared with what the input topic holds.
func (a *Application) startInput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	a.stopInput = func() {
		cancel()
		writing.Wait()
	}
	t.Cleanup(a.stopInput)
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(inputInterval) {
			number := a.written.Add(1)
			a.client.Produce(t.Context(), &kgo.Record{Topic: InputTopic, Value: strconv.AppendInt(nil, number, 10),
				Partition: int32(number % int64(len(cluster.DefaultAssignment)))}, nil)
		}
	})
}

// Groups returns the ids of the instances' groups.
func (a *Application) Groups() (ids []string) {
	for _, instance := range a.instances {
		ids = append(ids, instance.ID)
	}
	return ids
}

// AwaitProgress waits until each instance has committed the output for a record that was written after the call.
func (a *Application) AwaitProgress(t *testing.T) {
	t.Helper()
	first := a.written.Load() + 1
	for _, instance := range a.instances {
		eventually.True(t, "the progress of "+instance.ID, func() bool {
			for number := first; number <= a.written.Load(); number++ {
				if a.records.has(OutputTopic, outputOf(instance.ID, fmt.Sprint(number))) {
					return true
				}
			}
			return false
		})
	}
}

// TakeFailures returns the failures since it was last called.
func (a *Application) TakeFailures(t *testing.T) (all []Failure) {
	t.Helper()
	for _, instance := range a.instances {
		for _, f := range instance.TakeFailures(t) {
			all = append(all, Failure{Failure: f, Instance: instance.ID})
		}
	}
	return all
}

// Finish stops the application, and fails the test unless the output of each instance has each input exactly once.
func (a *Application) Finish(t *testing.T) {
	t.Helper()
	a.stopInput()
	must.Succeed(t, a.client.Flush(t.Context()))
	ends := a.readToTheEnd(t, InputTopic)
	for _, instance := range a.instances {
		for _, end := range ends {
			a.records.await(t, OutputTopic, outputOf(instance.ID, end))
		}
		instance.Finish(t)
	}
	ends = a.readToTheEnd(t, OutputTopic)
	must.Succeed(t, a.records.compare(a.Groups(), ends))
}

// readToTheEnd appends a last record to each partition, waits until they have been read, and returns their values.
func (a *Application) readToTheEnd(t *testing.T, topic string) (values []string) {
	for partition := range int32(len(cluster.DefaultAssignment)) {
		value := fmt.Sprint("end-", partition)
		last := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
		must.Succeed(t, a.client.ProduceSync(t.Context(), last).FirstErr())
		a.records.await(t, topic, value)
		values = append(values, value)
	}
	return values
}
