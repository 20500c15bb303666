//go:build oracle

package guides

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// The topic and group of cluster.md.
const (
	loadTopic      = "orders"
	loadPartitions = 6
	loadGroup      = "billing"
)

// load is an application with an idempotent producer and a group consumer. The value of each record is the offset that
// it must get, so a lost, duplicated or reordered record causes a mismatch.
type load struct {
	t            *testing.T
	acknowledged atomic.Int64                 // records per partition
	consumed     [loadPartitions]atomic.Int64 // the next offsets
	connection   []kgo.Opt
	stop         func()
}

// asAlice returns the settings in the client file that cluster.md has written.
func (d *deployment) asAlice() []kgo.Opt {
	file := read(d.t, d.home+"/alice.properties")
	find := func(pattern string) string { return regexp.MustCompile(pattern).FindStringSubmatch(file)[1] }
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(d.t, find(`truststore.location=(.*)`))))
	return []kgo.Opt{kgo.SeedBrokers(strings.Split(find(`bootstrap.servers=(.*)`), ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: "alice", Pass: find(`password="(.*)"`)}.AsSha512Mechanism())}
}

func (l *load) client(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(5*time.Second))
	return must.Value(kgo.NewClient(append(options, l.connection...)...))
}

// start starts the application, or continues it after stop.
func (l *load) start(connection ...kgo.Opt) {
	l.connection = connection
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.produce(ctx) })
	running.Go(func() { l.consume(ctx) })
	l.stop = func() {
		cancel()
		running.Wait()
	}
	l.t.Cleanup(l.stop)
	l.awaitProgress()
}

func (l *load) produce(ctx context.Context) {
	const batch = 10
	producer := l.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	defer context.AfterFunc(l.t.Context(), producer.Close)() // a failed test may leave no broker to respond
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		var records []*kgo.Record
		for i := range int64(batch * loadPartitions) {
			records = append(records, &kgo.Record{Topic: loadTopic, Partition: int32(i / batch),
				Value: fmt.Append(nil, l.acknowledged.Load()+i%batch)})
		}
		if err := producer.ProduceSync(l.t.Context(), records...).FirstErr(); err != nil {
			l.t.Errorf("the producer has failed: %v", err)
			return
		}
		l.acknowledged.Add(batch)
	}
}

// consume allows records to repeat, because a group resumes from its last commit after a rebalance.
func (l *load) consume(ctx context.Context) {
	consumer := l.client(kgo.ConsumeTopics(loadTopic), kgo.ConsumerGroup(loadGroup),
		kgo.FetchMaxWait(500*time.Millisecond))
	defer consumer.Close()
	for ctx.Err() == nil {
		for _, r := range consumer.PollFetches(ctx).Records() {
			next := &l.consumed[r.Partition]
			if r.Offset > next.Load() || string(r.Value) != fmt.Sprint(r.Offset) {
				l.t.Errorf("partition %d: the group got %s at offset %d, want %d", r.Partition, r.Value, r.Offset, next.Load())
				return
			}
			next.Store(max(next.Load(), r.Offset+1))
		}
	}
}

// awaitProgress waits until a new record has passed through every partition.
func (l *load) awaitProgress() {
	l.t.Helper()
	before := l.acknowledged.Load()
	for p := range l.consumed {
		eventually.True(l.t, fmt.Sprint("a new record in partition ", p), func() bool {
			if l.t.Failed() {
				l.t.FailNow()
			}
			return l.consumed[p].Load() > before
		})
	}
}

// finish stops the application, and checks that the topic holds exactly the acknowledged records.
func (l *load) finish(operator *machine, bootstrap string) {
	l.awaitProgress()
	l.stop()
	end := l.acknowledged.Load()
	operator.await("tidemark kafka-get-offsets --bootstrap-server "+bootstrap+" --topic "+loadTopic,
		strings.Repeat(fmt.Sprintf("%s:…:%d\n", loadTopic, end), loadPartitions))
	consumer := l.client(kgo.ConsumeTopics(loadTopic))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(l.t.Context(), proc.Timeout)
	defer cancel()
	var next [loadPartitions]int64
	for left := end * loadPartitions; left > 0; {
		must.Succeed(l.t, ctx.Err())
		for _, r := range consumer.PollFetches(ctx).Records() {
			if want := next[r.Partition]; r.Offset != want || string(r.Value) != fmt.Sprint(want) {
				l.t.Fatalf("partition %d has %s at offset %d, want %d", r.Partition, r.Value, r.Offset, want)
			}
			next[r.Partition]++
			left--
		}
	}
	l.t.Logf("all %d acknowledged records are stored once and in order", end*loadPartitions)
}
