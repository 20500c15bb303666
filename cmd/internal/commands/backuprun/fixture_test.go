package backuprun

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/backup"
	"tidemark/test/harness/backuptest"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

// fixture is a broker with the topics "a" and "b", and a backup in memory.
type fixture struct {
	*tidemarktest.Broker
	Options
	t        *testing.T
	producer *kgo.Client
	admin    *kadm.Client
}

func newFixture(t *testing.T, config map[string]string) *fixture {
	t.Parallel()
	f := &fixture{t: t, Broker: tidemarktest.Start(t, tidemarktest.Options{Config: config})}
	f.Options = Options{Env: &cli.Env{Stderr: io.Discard, Now: time.Now}, Timeout: time.Minute,
		Client: cli.Properties{"bootstrap.servers": f.Addr(), "client.id": "backup"},
		Dir:    backup.Dir{FS: vfs.NewMem(), Path: "/backup"}, Wanted: func(string) bool { return true },
		Progress: func(int64) (func(int64), func()) { return func(int64) {}, func() {} }}
	f.producer = f.client()
	f.admin = kadm.NewClient(f.producer)
	must.Succeed(t, f.CreateTopic(t.Context(), "a", 1, nil), f.CreateTopic(t.Context(), "b", 1, nil))
	return f
}

func (f *fixture) client(options ...kgo.Opt) *kgo.Client {
	c := must.Value(kgo.NewClient(append(options, kgo.SeedBrokers(f.Addr()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))...))
	f.t.Cleanup(c.Close)
	return c
}

// produce writes a batch for each value, and returns the end offset.
func (f *fixture) produce(c *kgo.Client, topic string, values ...string) (end int64) {
	for _, value := range values {
		r := &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}
		if err := c.ProduceSync(f.t.Context(), r).FirstErr(); err != nil {
			f.t.Error(err)
		}
		end = r.Offset + 1
	}
	return end
}

func (f *fixture) write(topic string, values ...string) (end int64) {
	return f.produce(f.producer, topic, values...)
}

func (f *fixture) deleteBefore(topic string, offset int64) {
	deleted, err := f.admin.DeleteRecords(f.t.Context(), kadm.OffsetsList{{Topic: topic, At: offset}}.Offsets())
	must.Succeed(f.t, err, deleted.Error())
}

// before calls a function before the backup's requests of one API. Times may be 0 for all.
func (f *fixture) before(key kmsg.Key, times int, do func()) {
	f.Inject(key, tidemarktest.Fault{Times: times, Match: fromBackup,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response { do(); return nil }})
}

// afterOpen is a request that each pass sends once, after it has opened the partitions and before it samples them.
const afterOpen = kmsg.DescribeACLs

func fromBackup(r *tidemarktest.Request) bool { return r.ClientID == "backup" }

func (f *fixture) backUp() Result {
	f.t.Helper()
	result, err := Run(f.t.Context(), f.Options)
	must.Succeed(f.t, err)
	return result
}

func (f *fixture) fails(want string) {
	f.t.Helper()
	if result, err := Run(f.t.Context(), f.Options); result.Point != nil || !strings.Contains(fmt.Sprint(err), want) {
		f.t.Fatalf("got point %v and error %v, want %q", result.Point, err, want)
	}
}

// expect compares the committed records of a topic, each written as OFFSET:VALUE.
func (f *fixture) expect(r Result, topic string, want ...string) {
	f.t.Helper()
	var got []string
	for _, r := range backuptest.Committed(f.t, f.Dir, r.Point.Number, topic) {
		got = append(got, fmt.Sprintf("%d:%s", r.Offset, r.Value))
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("topic %s of point %d has %.20q, want %.20q", topic, r.Point.Number, got, want)
	}
}

func topicOf(r Result, name string) *backup.Topic {
	for _, t := range r.Point.Topics {
		if t.Name == name {
			return t
		}
	}
	return nil
}
