// Package tierednode writes to a tiered topic on a single node of any kind, and checks both of its tiers.
package tierednode

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/s3"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
)

// Topic has one partition.
const Topic = "events"

// The special timestamps of ListOffsets.
const (
	Earliest      = -2
	EarliestLocal = -4
	LatestTiered  = -5
)

// Fixture is a node, its object store, and what was written to the topic.
type Fixture struct {
	t      *testing.T
	Node   *node.Node
	Server *s3test.Server
	Store  bucket.Store // a client of Server, also subject to its faults

	ledger   *ledger.Ledger
	Events   *ledger.Partition
	sequence int32
	clock    int64

	// The client of the running broker.
	*ledger.Client
}

// New configures a node for the store, with short intervals for its background tasks. It does not start the node.
func New(t *testing.T, n *node.Node, server *s3test.Server) *Fixture {
	maps.Copy(n.Settings, server.Properties())
	maps.Copy(n.Settings, map[string]string{"remote.log.manager.task.interval.ms": "50",
		"remote.log.manager.task.retry.backoff.ms": "20", "remote.log.manager.task.retry.backoff.max.ms": "100",
		"log.retention.check.interval.ms": "50", "log.initial.task.delay.ms": "10", "log.segment.delete.delay.ms": "10",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "3", "remote.fetch.max.wait.ms": "60000"})
	f := &Fixture{t: t, Node: n, Server: server, Store: must.Value(s3.Open(server.Settings())), ledger: ledger.New(),
		clock: time.Now().Add(-time.Hour).UnixMilli()}
	f.Events = f.ledger.Partition(Topic, 0)
	t.Cleanup(func() {
		if strings.Contains(n.History(), s3test.SecretKey) {
			t.Error("the log contains the secret key")
		}
	})
	return f
}

// Start starts the node, and waits for the leader of the topic if that exists.
func (f *Fixture) Start() {
	f.t.Helper()
	f.Node.Start(f.t)
	f.Client = ledger.Dial(f.t, f.Node.Addr, kgo.Dialer(f.Node.Network.DialContext))
	_, f.RetryTimeouts = f.Node.Kind.(node.Kafka)
	if _, exists := f.Metadata(f.t)[Topic]; exists {
		f.lead()
	}
}

// Restart stops the node cleanly and starts it again.
func (f *Fixture) Restart() {
	f.t.Helper()
	f.Node.Stop(f.t)
	f.Start()
}

func (f *Fixture) lead() {
	f.t.Helper()
	f.AwaitLeaders(f.t, Topic, 1)
	f.Events.Lead(f.Metadata(f.t, Topic)[Topic].Partitions[0].LeaderEpoch)
}

// Create makes the topic, with small segments that leave the disk as soon as they may.
func (f *Fixture) Create() {
	f.t.Helper()
	f.CreateTopic(f.t, Topic, 1, "remote.storage.enable", "true", "retention.ms", "-1", "local.retention.bytes", "1",
		"local.retention.ms", "-1", "internal.segment.bytes", "2000", "index.interval.bytes", "300",
		"file.delete.delay.ms", "10")
	f.lead()
}

// Write appends idempotent batches, four per segment. Some timestamps are out of order.
func (f *Fixture) Write(batches int) {
	f.t.Helper()
	for i := range batches {
		b := ledger.Batch{ProducerID: 4711, Sequence: f.sequence}
		for j := range int64(3) {
			f.clock += 100
			b.Records = append(b.Records, ledger.Record{Timestamp: f.clock - int64(i%5/4)*j*700,
				Value: fmt.Appendf(nil, "%0120d", f.clock)})
		}
		got, err := f.Produce(Topic, 0, must.Value(b.Encode()))
		if err = errors.Join(err, got.Err()); err != nil {
			f.t.Fatalf("produce: %v", err)
		}
		f.Events.Added(b, got)
		f.sequence += 3
	}
}

// Offset returns the offset for a special timestamp.
func (f *Fixture) Offset(which int64) (int64, error) {
	found, code := f.ForTime(f.t, Topic, 0, which, 0)
	return found.Offset, kerr.ErrorForCode(code)
}

// AwaitOffset waits until the offset for a special timestamp meets a condition.
func (f *Fixture) AwaitOffset(which int64, what string, good func(int64) bool) {
	f.t.Helper()
	eventually.NoError(f.t, func() error {
		got, err := f.Offset(which)
		if err == nil && !good(got) {
			err = fmt.Errorf("%s: the answer to %d is %d", what, which, got)
		}
		return err
	})
}

// LocalBases returns the base offsets of the local segments.
func (f *Fixture) LocalBases() []int64 {
	return tiertest.Bases(f.t, f.Node.FS, filepath.Join(f.Node.Dir(), Topic+"-0"))
}

// AwaitCopies waits until all inactive segments are uploaded and deleted locally.
func (f *Fixture) AwaitCopies() {
	f.t.Helper()
	eventually.True(f.t, "one local segment", func() bool { return len(f.LocalBases()) == 1 })
	active := f.LocalBases()[0]
	f.AwaitOffset(LatestTiered, "all is copied", func(got int64) bool { return got == active-1 })
	f.AwaitOffset(EarliestLocal, "the copied segments are gone", func(got int64) bool { return got == active })
}

// RemoteBases returns the start offsets of the segments in the store. It fails if one lacks an object, or is there
// twice.
func (f *Fixture) RemoteBases() (bases []int64, err error) {
	listed, err := f.Store.List(f.t.Context(), bucket.Query{Prefix: Topic + "-"})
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

// AwaitStore waits until the store has exactly the segments from the one with the log start to the active one.
func (f *Fixture) AwaitStore() {
	f.t.Helper()
	eventually.NoError(f.t, func() error {
		bases, err := f.RemoteBases()
		if start := f.Events.Start; err == nil && (len(bases) < 2 || bases[0] > start || bases[1] <= start) {
			err = fmt.Errorf("the store has %v for a log that starts at %d", bases, start)
		}
		return err
	})
}

// AwaitEmptyStore waits until the topic has no object and no catalog.
func (f *Fixture) AwaitEmptyStore() {
	f.t.Helper()
	eventually.NoError(f.t, func() error {
		listed, err := f.Store.List(f.t.Context(), bucket.Query{})
		for _, o := range listed {
			if strings.Contains(o.Key, Topic+"-") {
				return fmt.Errorf("the store still has %s", o.Key)
			}
		}
		return err
	})
}

// Check compares the broker with the ledger, once the remote log metadata is loaded.
func (f *Fixture) Check() {
	f.t.Helper()
	eventually.True(f.t, "the first record", func() bool {
		got := f.FetchOne(f.t, Topic, 0, f.Events.Start, 1, 0)
		if got.ErrorCode == kerr.OffsetOutOfRange.Code {
			f.t.Fatalf("the log start offset %d is out of range", f.Events.Start)
		}
		return len(got.RecordBatches) > 0
	})
	f.ledger.Check(f.t, f.Client)
}

// Configure sets topic configs, given as key, value, ….
func (f *Fixture) Configure(configs ...string) error {
	return f.SetConfigs(f.t, kmsg.ConfigResourceTypeTopic, Topic, configs...)
}

// MustConfigure ends the test if [Fixture.Configure] fails.
func (f *Fixture) MustConfigure(configs ...string) {
	f.t.Helper()
	must.Succeed(f.t, f.Configure(configs...))
}
