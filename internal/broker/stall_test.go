package broker_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// stalledDisk blocks the calls that match, from stall until the function that it returns is called.
type stalledDisk struct {
	mem     *vfs.Mem
	match   func(op faultfs.Op, name string) bool
	until   atomic.Pointer[context.Context]
	blocked sync.Map // by file name
}

func (d *stalledDisk) Inject(op faultfs.Op, name string) error {
	if until := d.until.Load(); until != nil && d.match(op, name) {
		d.blocked.Store(name, true)
		<-(*until).Done()
	}
	return nil
}

func (d *stalledDisk) stall(t *testing.T) (resume func()) {
	until, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	d.until.Store(&until)
	return func() {
		if until.Err() != nil {
			t.Error("the broker waited for the disk")
		}
		cancel()
	}
}

func (d *stalledDisk) awaitBlocked(t *testing.T, name string) {
	t.Helper()
	for until := *d.until.Load(); until.Err() == nil; time.Sleep(time.Millisecond) {
		if _, ok := d.blocked.Load(name); ok {
			return
		}
	}
	t.Fatalf("no call for %s arrived", name)
}

func (d *stalledDisk) start(t *testing.T) *broker.Broker {
	t.Helper()
	b, err := brokertest.TryStart(t, broker.Options{FS: faultfs.Wrap(d.mem, d), Properties: map[string]string{
		"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": "",
		"share.coordinator.state.topic.num.partitions": "1", "group.share.record.lock.duration.ms": "60000",
		"log.index.size.max.bytes": "1024", "log.roll.ms": "1", "replica.high.watermark.checkpoint.interval.ms": "10",
		"log.flush.interval.messages": "9223372036854775807"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { brokertest.Stop(t, b) })
	return b
}

// Records flow while the flush after a roll, a checkpoint and a change of the metadata all wait for the disk.
func TestProduceNeedsNoSync(t *testing.T) {
	disk := &stalledDisk{mem: vfs.NewMem(), match: func(op faultfs.Op, _ string) bool {
		return op == faultfs.Sync || op == faultfs.SyncAll
	}}
	b := disk.start(t)
	c, admin := brokertest.Client(t, b, kgo.ProducerLinger(0)), kadm.NewClient(brokertest.Client(t, b))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	brokertest.ProduceValues(t, c, "a", 0, 1)
	var creating sync.WaitGroup
	defer creating.Wait()
	defer disk.stall(t)()
	creating.Go(func() { _, _ = admin.CreateTopic(t.Context(), 1, 1, nil, "b") })
	disk.awaitBlocked(t, "/data/__cluster_metadata-0/00000000000000000000.log")
	for i := 1; i < 5; i++ {
		time.Sleep(3 * time.Millisecond) // longer than log.roll.ms
		brokertest.ProduceValues(t, c, "a", i, 1)
		disk.awaitBlocked(t, "/data/a-0/00000000000000000000.log")
		disk.awaitBlocked(t, "/data/"+checkpoint.HighWatermarkFile+".tmp")
	}
	if got := brokertest.ConsumeValues(t, b, "a", 5); len(got) != 5 {
		t.Errorf("consumed %q", got)
	}
}

func TestCleanStartSyncsNoPartition(t *testing.T) {
	const partitions = 100
	disk := &stalledDisk{mem: vfs.NewMem(), match: func(op faultfs.Op, name string) bool {
		return (op == faultfs.Sync || op == faultfs.SyncDir) && strings.HasPrefix(name, "/data/a-")
	}}
	b := disk.start(t)
	if _, err := kadm.NewClient(brokertest.Client(t, b)).CreateTopic(t.Context(), partitions, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	brokertest.Stop(t, b)
	resume := disk.stall(t)
	b = disk.start(t)
	resume()
	for i := range int32(partitions) {
		want := fmt.Sprintf("0\n1\n%d 0\n", b.Quorum().Image().Topic("a").Partition(i).LeaderEpoch)
		eventually.NoError(t, func() error {
			got, err := vfs.ReadFile(disk.mem, fmt.Sprintf("/data/a-%d/%s", i, checkpoint.LeaderEpochFile))
			if string(got) != want {
				return fmt.Errorf("leader epochs of a-%d: got %q, want %q (%v)", i, got, want, err)
			}
			return nil
		})
	}
}

// A member releases a record while the fetch of another one waits for the disk. That fetch then gets the record.
func TestShareAcknowledgementWaitsForNoRead(t *testing.T) {
	disk := &stalledDisk{mem: vfs.NewMem(), match: func(op faultfs.Op, name string) bool {
		return op == faultfs.ReadAt && name == "/data/a-0/00000000000000000001.log"
	}}
	q := newQueue(t, disk.start(t))
	for _, age := range []time.Duration{time.Second, 0} { // one segment each
		must.Succeed(t, q.client.ProduceSync(t.Context(),
			&kgo.Record{Topic: "a", Timestamp: time.Now().Add(-age)}).FirstErr())
	}
	first, second := q.member("first"), q.member("second")
	first.send().expect("0#1")

	resume := disk.stall(t)
	second.send()
	disk.awaitBlocked(t, "/data/a-0/00000000000000000001.log")
	first.send(judging(0, share.Release)).expect()
	resume()
	second.expect("0#2")
}
