// Package tiers tests a single node with tiered storage as a whole: against Kafka's answers, with a store that fails,
// under SIGKILL, and in turns with Kafka.
package tiers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/s3"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

const topic = "events"

// The special timestamps of ListOffsets.
const (
	earliest      = -2
	earliestLocal = -4
	latestTiered  = -5
)

// world is a directory, its store, and what was written to the one partition of the topic.
type world struct {
	t      *testing.T
	dir    string
	props  map[string]string
	server *s3test.Server
	store  bucket.Store // reaches the objects of server, and meets its faults too

	book     *ledger.Ledger
	events   *ledger.Partition
	sequence int32
	clock    int64

	// Of the present run.
	*ledger.Client
	log  func() string
	stop func()
}

func newWorld(t *testing.T) *world { return newWorldOn(t, s3test.Fake(t)) }

func newWorldOn(t *testing.T, server *s3test.Server) *world {
	w := &world{t: t, dir: filepath.Join(t.TempDir(), "data"), server: server, book: ledger.New(),
		props: server.Properties(), clock: time.Now().Add(-time.Hour).UnixMilli()}
	maps.Copy(w.props, map[string]string{"remote.log.manager.task.interval.ms": "50",
		"remote.log.manager.task.retry.backoff.ms": "20", "remote.log.manager.task.retry.backoff.max.ms": "100",
		"log.retention.check.interval.ms": "50", "log.initial.task.delay.ms": "10", "log.segment.delete.delay.ms": "10",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "3", "remote.fetch.max.wait.ms": "60000"})
	w.events = w.book.Partition(topic, 0)
	w.store = must(s3.Open(server.Settings()))
	return w
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type sharedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *sharedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// start runs a broker in this process.
func (w *world) start() {
	w.t.Helper()
	props := map[string]string{"log.dirs": w.dir, "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
	maps.Copy(props, w.props)
	log := new(sharedLog)
	b, err := broker.Start(w.t.Context(), broker.Options{Properties: props,
		Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		w.t.Fatal(err)
	}
	w.stop = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), proc.Patience)
		defer cancel()
		if err := b.Stop(ctx); err != nil {
			w.t.Errorf("stop: %v", err)
		}
		if w.t.Failed() || strings.Contains(log.String(), s3test.SecretKey) {
			w.t.Errorf("the log, which must not have the secret:\n%s", proc.Tail(log.String(), 60))
		}
	})
	w.t.Cleanup(w.stop)
	w.connect(b.Addresses()[0], log.String)
}

func (w *world) restart() {
	w.t.Helper()
	w.stop()
	w.start()
}

func (w *world) connect(addr string, log func() string) {
	w.t.Helper()
	w.Client, w.log = ledger.Dial(w.t, addr), log
	if _, exists := w.Metadata(w.t)[topic]; exists {
		w.lead()
	}
}

func (w *world) lead() {
	w.t.Helper()
	w.WaitLed(w.t, topic, 1)
	w.events.Lead(w.Metadata(w.t, topic)[topic].Partitions[0].LeaderEpoch)
}

// create makes the topic, with small segments that leave the disk as soon as they may.
func (w *world) create() {
	w.t.Helper()
	w.CreateTopic(w.t, topic, 1, "remote.storage.enable", "true", "retention.ms", "-1", "local.retention.bytes", "1",
		"local.retention.ms", "-1", "internal.segment.bytes", "2000", "index.interval.bytes", "300",
		"file.delete.delay.ms", "10")
	w.lead()
}

// write appends idempotent batches, of which four fill a segment. Their times rise, but not always.
func (w *world) write(batches int) {
	w.t.Helper()
	for i := range batches {
		b := ledger.Batch{ProducerID: 4711, Sequence: w.sequence}
		for j := range int64(3) {
			w.clock += 100
			b.Records = append(b.Records, ledger.Record{Timestamp: w.clock - int64(i%5/4)*j*700,
				Value: fmt.Appendf(nil, "%0120d", w.clock)})
		}
		got, err := w.Produce(topic, 0, must(b.Encode()))
		if err = errors.Join(err, got.Err()); err != nil {
			w.t.Fatalf("produce: %v", err)
		}
		w.events.Added(b, got)
		w.sequence += 3
	}
}

// offset answers a special timestamp, or returns the error.
func (w *world) offset(which int64) (int64, error) {
	found, code := w.ForTime(w.t, topic, 0, which, 0)
	return found.Offset, kerr.ErrorForCode(code)
}

func (w *world) awaitOffset(which int64, what string, good func(int64) bool) {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		got, err := w.offset(which)
		if err == nil && !good(got) {
			err = fmt.Errorf("%s: the answer to %d is %d", what, which, got)
		}
		return err
	})
}

func (w *world) localBases() []int64 {
	return tiertest.Bases(w.t, vfs.OS(), filepath.Join(w.dir, topic+"-0"))
}

// awaitCopies waits until all is copied, and the active segment is the only local one.
func (w *world) awaitCopies() {
	w.t.Helper()
	eventually.True(w.t, "one local segment", func() bool { return len(w.localBases()) == 1 })
	active := w.localBases()[0]
	w.awaitOffset(latestTiered, "all is copied", func(got int64) bool { return got == active-1 })
	w.awaitOffset(earliestLocal, "the copied segments are gone", func(got int64) bool { return got == active })
}

// remoteBases returns the start offsets of the segments in the store. It fails if one lacks an object, or is there
// twice.
func (w *world) remoteBases() (bases []int64, err error) {
	listed, err := w.store.List(w.t.Context(), bucket.Query{Prefix: topic + "-"})
	objectsOf := map[int64]int{}
	for _, o := range listed {
		segment, _, _ := objects.ParseKey("", o.Key)
		objectsOf[segment.StartOffset]++
	}
	for base, n := range objectsOf {
		if n != 3 {
			err = errors.Join(err, fmt.Errorf("the store has %d objects for offset %d", n, base))
		}
	}
	return slices.Sorted(maps.Keys(objectsOf)), err
}

// awaitStore waits until the store has exactly the segments from the one with the log start to the active one.
func (w *world) awaitStore() {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		bases, err := w.remoteBases()
		if start := w.events.Start; err == nil && (len(bases) < 2 || bases[0] > start || bases[1] <= start) {
			err = fmt.Errorf("the store has %v for a log that starts at %d", bases, start)
		}
		return err
	})
}

// awaitEmptyStore waits until the topic has no object and no catalog.
func (w *world) awaitEmptyStore() {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		listed, err := w.store.List(w.t.Context(), bucket.Query{})
		for _, o := range listed {
			if strings.Contains(o.Key, topic+"-") {
				return fmt.Errorf("the store still has %s", o.Key)
			}
		}
		return err
	})
}

// check compares all answers with the ledger, once the broker knows what is remote.
func (w *world) check() {
	w.t.Helper()
	eventually.True(w.t, "the first record", func() bool {
		got := w.FetchOne(w.t, topic, 0, w.events.Start, 1, 0)
		if got.ErrorCode == kerr.OffsetOutOfRange.Code {
			w.t.Fatalf("the log start offset %d is out of range", w.events.Start)
		}
		return len(got.RecordBatches) > 0
	})
	w.book.Check(w.t, w.Client)
}

func (w *world) admin() *kadm.Client {
	client := must(kgo.NewClient(kgo.SeedBrokers(w.Addr)))
	w.t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

// configure sets topic configs, given as key, value, ….
func (w *world) configure(configs ...string) error {
	var changes []kadm.AlterConfig
	for pair := range slices.Chunk(configs, 2) {
		changes = append(changes, kadm.AlterConfig{Name: pair[0], Value: &pair[1]})
	}
	answers, err := w.admin().AlterTopicConfigs(w.t.Context(), changes, topic)
	if err != nil {
		return err
	}
	return answers[0].Err
}

func (w *world) mustConfigure(configs ...string) {
	w.t.Helper()
	if err := w.configure(configs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) deleteRecords(before int64) {
	w.t.Helper()
	r := kmsg.NewPtrDeleteRecordsRequest()
	r.TimeoutMillis = 30_000
	r.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic,
		Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: before}}}}
	answer := ledger.Ask[*kmsg.DeleteRecordsResponse](w.t, w.Client, r).Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		w.t.Fatalf("delete the records before %d: %v", before, err)
	}
	w.events.DeleteBefore(before)
}

func (w *world) awaitLine(part string) {
	w.t.Helper()
	eventually.True(w.t, "a line with "+part, func() bool { return strings.Contains(w.log(), part) })
}

// tiered returns a running node whose records are all remote, except for those of the active segment.
func tiered(t *testing.T) *world {
	t.Parallel()
	w := newWorld(t)
	w.start()
	w.create()
	w.write(42)
	w.awaitCopies()
	return w
}
