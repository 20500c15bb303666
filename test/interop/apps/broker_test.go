//go:build oracle

// Package apps runs Kafka's own applications against Tidemark: a word count with Kafka Streams, exactly once, and Kafka
// Connect, standalone and distributed, which copies a file into a topic and the topic into a file. They, and the
// broker, are killed while they work; what comes out at the end must be right.
//
// With TIDEMARK_TWIN set, Kafka plays Tidemark's part: it tests the tests.
package apps

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
)

// appBroker is the broker of an application.
type appBroker struct {
	*node.Node
	t       *testing.T
	options []kgo.Opt // for every client
}

func (ab *appBroker) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	return ab.Node.Client(t, slices.Concat(ab.options, options)...)
}

var settings = map[string]string{"group.initial.rebalance.delay.ms": "100", "offsets.topic.num.partitions": "5",
	"transaction.state.log.num.partitions": "5", "group.streams.initial.rebalance.delay.ms": "100",
	"group.streams.num.standby.replicas": "1", "group.streams.heartbeat.interval.ms": "500",
	"group.streams.min.heartbeat.interval.ms": "500", "group.streams.session.timeout.ms": "10000",
	"group.streams.min.session.timeout.ms": "10000"}

func startBroker(t *testing.T) *appBroker {
	n := node.NewStandalone(t, node.Binary{}, settings)
	if pair.Twin() {
		n.Kind = node.Kafka{}
	}
	n.Start(t)
	return &appBroker{Node: n, t: t}
}

func (ab *appBroker) killAndRestart() {
	ab.Kill(ab.t)
	ab.Start(ab.t)
}

// lendToKafka lets Kafka serve the directory, at the same address, while during runs.
func (ab *appBroker) lendToKafka(during func()) {
	kind := ab.Kind
	ab.Stop(ab.t)
	ab.StartAs(ab.t, node.Kafka{})
	during()
	ab.Stop(ab.t)
	ab.StartAs(ab.t, kind)
}

func (ab *appBroker) create(partitions int32, topics ...string) {
	ab.t.Helper()
	admin := kadm.NewClient(ab.Client(ab.t))
	for _, topic := range topics {
		if _, err := admin.CreateTopic(ab.t.Context(), partitions, 1, nil, topic); err != nil {
			ab.t.Fatal(err)
		}
	}
}

// document says what was seen.
const document = "doc/reference/compatibility.md"

// seen checks, when the test has passed so far, that the document names the application in the version that ran.
func seen(t *testing.T, application string) {
	t.Helper()
	b, err := os.ReadFile(repo.Path(document))
	must.Succeed(t, err)
	row := "| " + application + " | " + oracle.Version + " |"
	if !t.Failed() && !strings.Contains(string(b), row) {
		t.Errorf("%s has no row that begins with %q", document, row)
	}
}

// readUntil reads committed records of a topic from its start until enough have come, and then, for a while, whatever
// comes beyond: nothing should.
func (ab *appBroker) readUntil(app *proc.Process, topic string, enough func(r *kgo.Record) bool) {
	ab.t.Helper()
	c := ab.Client(ab.t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(ab.t.Context(), proc.Timeout)
	defer cancel()
	go func() {
		select {
		case <-app.Ended():
			cancel()
		case <-ctx.Done():
		}
	}()
	for done := false; ; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			if !done {
				ab.t.Fatalf("topic %s is not complete after %v; the application's log:\n%s", topic, proc.Timeout,
					proc.Tail(app.Log(), 60))
			}
			return
		}
		for r := range fetches.RecordsAll() {
			if enough(r) && !done {
				done = true
				var short context.CancelFunc
				ctx, short = context.WithTimeout(ab.t.Context(), 500*time.Millisecond)
				defer short()
			}
		}
	}
}
