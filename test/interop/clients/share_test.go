//go:build oracle

package clients

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/trial"
)

// A worker is a process with one member of a share group. Its arguments are the broker and the name of both group and
// topic. It prints "got VALUE COUNT" for each delivery, and "done VALUE COUNT" when the broker has confirmed its
// verdict. It rejects a value that begins with "bad", always releases "never", releases "again" once, and accepts the
// rest. It runs until it is killed.

// shareWorkerArgument makes the test binary a worker with franz-go.
const shareWorkerArgument = "share-worker"

func franzWorker(addr, name string) error {
	var refused atomic.Bool
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ShareGroup(name), kgo.ConsumeTopics(name),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			for _, r := range results {
				refused.CompareAndSwap(false, r.Err != nil)
			}
		}))
	for err == nil {
		records := client.PollFetches(context.Background()).Records()
		for _, r := range records {
			fmt.Printf("got %s %d\n", r.Value, r.DeliveryCount())
			switch kind, _, _ := strings.Cut(string(r.Value), "-"); {
			case kind == "never", kind == "again" && r.DeliveryCount() == 1:
				r.Ack(kgo.AckRelease)
			case kind == "bad":
				r.Ack(kgo.AckReject)
			default:
				r.Ack(kgo.AckAccept)
			}
		}
		if err = client.FlushAcks(context.Background()); err == nil && !refused.Swap(false) {
			for _, r := range records {
				fmt.Printf("done %s %d\n", r.Value, r.DeliveryCount())
			}
		}
	}
	return err
}

// queue is a topic with three partitions, and the share group of the same name.
type queue struct {
	*clients.Broker
	t       *testing.T
	name    string
	workers []*proc.Process
}

func newQueue(t *testing.T, b *clients.Broker, name string, configs ...string) *queue {
	c := ledger.Dial(t, b.Addr)
	must.Succeed(t, c.SetConfigs(t, kmsg.ConfigResourceTypeGroupConfig, name,
		append(configs, "share.auto.offset.reset", "earliest")...))
	c.CreateTopic(t, name, 3)
	return &queue{Broker: b, t: t, name: name}
}

func (q *queue) start(library string) *proc.Process {
	command := []string{os.Args[0], shareWorkerArgument}
	switch library {
	case "java":
		command = oracle.Get(q.t, oracle.Version).PlainTool("com.sun.tools.javac.launcher.SourceLauncher",
			filepath.Join("java", "ShareWorker.java")).Args
	case "librdkafka":
		command = []string{clients.Python(library)(q.t, q.Addr).Path, "-B", filepath.Join("python", "share_worker.py")}
	}
	p := proc.Start(q.t, library, command[0], append(command[1:], q.Addr, q.name)...)
	q.workers = append(q.workers, p)
	return p
}

func (q *queue) send(ctx context.Context, values ...string) error {
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: q.name, Key: []byte(v), Value: []byte(v)})
	}
	return q.Checker.Client.ProduceSync(ctx, records...).FirstErr()
}

// reports returns the delivery counts that the workers have printed after a word, by value.
func (q *queue) reports(word string) map[string][]string {
	counts := map[string][]string{}
	for _, p := range q.workers {
		for line := range strings.Lines(p.Log()) {
			if f := strings.Fields(line); len(f) == 3 && f[0] == word {
				counts[f[1]] = append(counts[f[1]], f[2])
			}
		}
	}
	return counts
}

func (q *queue) waitFor(what string, is func() bool) {
	q.t.Helper()
	eventually.NoError(q.t, func() error {
		if !is() {
			return fmt.Errorf("%s: the last worker says\n%s", what, proc.Tail(q.workers[len(q.workers)-1].Log(), 20))
		}
		return nil
	})
}

// finished reports whether the stored state has no record left that is available or locked.
func (q *queue) finished() bool {
	groups, err := q.Checker.Admin.DescribeShareGroupOffsets(q.t.Context(), q.name)
	done := 0
	groups[q.name].Offsets.Each(func(o kadm.ShareOffset) {
		if o.Err == nil && o.Lag == 0 {
			done++
		}
	})
	return err == nil && done == 3
}

// TestShareConsumers lets each library accept, release and reject records, before and after a SIGKILL of the broker.
func TestShareConsumers(t *testing.T) {
	b := clients.StartBroker(t)
	deliveries := map[string]string{"good": "[1]", "bad": "[1]", "again": "[1 2]", "never": "[1 2 3]"}
	var queues []*queue
	for _, library := range []string{"java", "franz-go", "librdkafka"} {
		q := newQueue(t, b, library, "share.delivery.count.limit", "3", "share.record.lock.duration.ms", "60000")
		q.start(library)
		queues = append(queues, q)
	}
	want := map[string]string{}
	for round := range 2 {
		if round > 0 {
			b.KillAndRestart(t)
		}
		var values []string
		for i := range 10 {
			for _, kind := range slices.Sorted(maps.Keys(deliveries)) {
				value := fmt.Sprintf("%s-%d-%d", kind, round, i)
				values, want[value] = append(values, value), deliveries[kind]
			}
		}
		for _, q := range queues {
			must.Succeed(t, q.send(t.Context(), values...))
		}
		for _, q := range queues {
			q.waitFor(q.name+" has no lag", q.finished)
			got := q.reports("got")
			for value, counts := range want {
				// A client that is still recovering from the kill may give records back unseen.
				if len(got[value]) == 0 || strings.Contains(value, "-0-") && fmt.Sprint(got[value]) != counts {
					t.Errorf("%s: %s had the deliveries %v, want %s", q.name, value, got[value], counts)
				}
			}
			q.waitFor(q.name+" has seen confirmations", func() bool { return len(q.reports("done")) > round*len(values) })
		}
	}
}

// TestShareGroupUnderKills kills workers and the broker while records flow. Afterwards a worker has had every record,
// none is available or locked, and none was accepted twice.
func TestShareGroupUnderKills(t *testing.T) {
	b := clients.StartBroker(t)
	q := newQueue(t, b, "killed", "share.delivery.count.limit", "10", "share.record.lock.duration.ms", "15000")
	alive := []*proc.Process{q.start("franz-go"), q.start("franz-go"), q.start("franz-go")}
	var stop atomic.Bool
	sent, produced := 0, make(chan error, 1)
	go func() {
		var err error
		for ; err == nil && !stop.Load(); time.Sleep(20 * time.Millisecond) {
			values := make([]string, 50)
			for i := range values {
				values[i] = fmt.Sprint("good-", sent+i)
			}
			sent, err = sent+len(values), q.send(t.Context(), values...)
		}
		produced <- err
	}()
	rng, kills := rand.New(rand.NewPCG(trial.Seed(t), 79)), 6*trial.Scale(t)
	for kill := range kills {
		i := rng.IntN(len(alive))
		before := len(alive[i].Log())
		q.waitFor("a worker makes progress", func() bool { return len(alive[i].Log()) > before+2000 })
		if kill%3 == 1 {
			b.KillAndRestart(t)
			continue
		}
		alive[i].Kill(t)
		alive[i] = q.start("franz-go")
	}
	stop.Store(true)
	must.Succeed(t, <-produced)
	q.waitFor("no lag", q.finished)
	got, done, repeated := q.reports("got"), q.reports("done"), 0
	for i := range sent {
		value := fmt.Sprint("good-", i)
		dropped := len(done[value]) == 0 && slices.Contains(got[value], "10") // the last delivery also ends the lag
		if len(got[value]) == 0 || len(done[value]) > 1 || dropped {
			t.Fatalf("%s had the deliveries %v, and was accepted in %v", value, got[value], done[value])
		}
		repeated += len(got[value]) - 1
	}
	t.Logf("%d kills, %d records, %d confirmed, %d repeated deliveries", kills, sent, len(done), repeated)
}
