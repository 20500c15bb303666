package logcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// replayScene is a cluster, which may be Kafka, and the clock of the commands that a test runs against it.
type replayScene struct {
	*testing.T
	addr   string
	client *kgo.Client
	admin  *kadm.Client
	now    time.Time
	broker *tidemarktest.Broker // nil for Kafka
}

func newReplayScene(t *testing.T) *replayScene {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{"offsets.topic.num.partitions": "1"}})
	s := replaySceneAt(t, b.Addr())
	s.broker = b
	return s
}

func replaySceneAt(t *testing.T, addr string) *replayScene {
	s := &replayScene{T: t, addr: addr, now: time.Now().Truncate(time.Second)}
	s.client = s.dial()
	s.admin = kadm.NewClient(s.client)
	return s
}

func (s *replayScene) dial(more ...kgo.Opt) *kgo.Client {
	client := must.Value(kgo.NewClient(append(more, kgo.SeedBrokers(s.addr), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.UnknownTopicRetries(-1), kgo.ProducerBatchMaxBytes(4<<20))...))
	s.Cleanup(client.Close)
	return client
}

func (s *replayScene) create(topic string, partitions int32, configs ...string) {
	own := map[string]*string{"retention.ms": new("-1")}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		own[key] = &value
	}
	must.Value(s.admin.CreateTopic(s.Context(), partitions, 1, own, topic))
	eventually.True(s, "the topic", func() bool {
		ends, err := s.admin.ListEndOffsets(s.Context(), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == int(partitions)
	})
}

func (s *replayScene) exists(topic string) bool {
	return must.Value(s.admin.ListTopics(s.Context())).Has(topic)
}

func (s *replayScene) produce(records ...*kgo.Record) []*kgo.Record {
	must.Succeed(s, s.client.ProduceSync(s.Context(), records...).FirstErr())
	return records
}

// fill writes records with distinct keys that are an hour old, in batches of at most 20.
func (s *replayScene) fill(topic string, partitions, count int) (all []*kgo.Record) {
	for i := range count {
		all = append(all, &kgo.Record{Topic: topic, Partition: int32(i / 20 % partitions), Key: fmt.Append(nil, topic, i),
			Value: fmt.Appendf(nil, "%0500d", i), Timestamp: s.now.Add(-time.Hour)})
	}
	for batch := range slices.Chunk(all, 20) {
		s.produce(batch...)
	}
	return all
}

func (s *replayScene) deleteBefore(topic string, partition int32, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, offset, -1)
	must.Succeed(s, must.Value(s.admin.DeleteRecords(s.Context(), offsets)).Error())
}

// describeRecord distinguishes null from empty.
func describeRecord(r *kgo.Record) string {
	text := fmt.Sprintf("%d %q %t %q %t", r.Timestamp.UnixMilli(), r.Key, r.Key == nil, r.Value, r.Value == nil)
	for _, h := range r.Headers {
		text += fmt.Sprintf(" %q=%q %t", h.Key, h.Value, h.Value == nil)
	}
	return text
}

// read returns what a read_uncommitted consumer gets, by partition.
func (s *replayScene) read(topic string) map[int32][]string {
	left := int64(0)
	var starts, ends kadm.ListedOffsets
	eventually.True(s, "the offsets", func() bool {
		var startErr, endErr error
		starts, startErr = s.admin.ListStartOffsets(s.Context(), topic)
		ends, endErr = s.admin.ListEndOffsets(s.Context(), topic)
		return cmp.Or(startErr, endErr, starts.Error(), ends.Error()) == nil
	})
	ends.Each(func(o kadm.ListedOffset) { left += o.Offset - starts[topic][o.Partition].Offset })
	consumer, all := s.dial(kgo.ConsumeTopics(topic), kgo.KeepControlRecords()), map[int32][]string{}
	defer consumer.Close()
	for left > 0 {
		fetches := consumer.PollFetches(s.Context())
		must.Succeed(s, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			left--
			if !r.Attrs.IsControl() {
				all[r.Partition] = append(all[r.Partition], describeRecord(r))
			}
		})
	}
	return all
}

// expectRecords compares a topic with records that are in their target partitions.
func (s *replayScene) expectRecords(topic string, records ...*kgo.Record) {
	s.Helper()
	got, want := s.read(topic), map[int32][]string{}
	for _, r := range records {
		want[r.Partition] = append(want[r.Partition], describeRecord(r))
	}
	for partition := range int32(16) {
		if !slices.Equal(got[partition], want[partition]) {
			s.Fatalf("%s-%d has %d records that differ from the %d wanted ones", topic, partition, len(got[partition]),
				len(want[partition]))
		}
	}
}

func (s *replayScene) replay(flags string) (output string, status int) {
	return s.replayUntil(s.Context(), flags)
}

// replayAndKill acts as if the command were killed as soon as it has sent that many bytes.
func (s *replayScene) replayAndKill(flags string, bytes int64) (output string, status int) {
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	k := &killer{kill: cancel}
	k.left.Store(bytes)
	return s.replayUntil(ctx, flags, kgo.Dialer(k.dial))
}

// replayUntil runs the command, in which "_ago" stands for " ago".
func (s *replayScene) replayUntil(ctx context.Context, flags string, options ...kgo.Opt) (output string, status int) {
	var out brokertest.SharedLog
	env := &cli.Env{Stdout: &out, Stderr: &out, Now: func() time.Time { return s.now }, ClientOptions: options}
	if !strings.HasPrefix(flags, "/") {
		flags += " --bootstrap-server " + s.addr
	}
	args := strings.Fields("replay " + flags)
	for i, arg := range args {
		if !strings.HasPrefix(arg, "/") {
			args[i] = strings.ReplaceAll(arg, "_ago", " ago")
		}
	}
	c := Command(env)
	c.SilenceErrors, c.SilenceUsage = true, true
	c.SetArgs(args)
	exit := new(cli.Exit)
	if err := c.ExecuteContext(ctx); err != nil && !errors.As(err, &exit) {
		s.Errorf("%s: an error without an exit status: %v", flags, err)
	}
	return out.String(), exit.Code
}

func (s *replayScene) expect(flags string, status int, parts ...string) {
	s.Helper()
	output, got := s.replay(flags)
	if got != status || slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(output, p) }) {
		s.Fatalf("%s: want status %d and %q, got status %d and\n%s", flags, status, parts, got, output)
	}
}

// interrupt kills a replay of one partition after it has written three batches.
func (s *replayScene) interrupt(flags string) {
	s.Helper()
	ctx, kill := context.WithCancel(s.Context())
	defer kill()
	var requests atomic.Int32
	defer s.broker.Inject(kmsg.Produce, tidemarktest.Fault{Drop: true,
		Match: func(*tidemarktest.Request) bool { return requests.Add(1) > 3 },
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			kill()
			return nil
		}}).Remove()
	if output, status := s.replayUntil(ctx, flags); status == 0 {
		s.Fatalf("%s was not interrupted:\n%s", flags, output)
	}
}

// A killer cuts all connections of a command, even in the middle of a request.
type killer struct {
	left atomic.Int64
	kill func()
}

type killedConn struct {
	net.Conn
	killer *killer
}

func (k *killer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return killedConn{conn, k}, nil
}

func (c killedConn) Write(p []byte) (int, error) {
	left := c.killer.left.Add(-int64(len(p)))
	if left >= 0 {
		return c.Conn.Write(p)
	}
	n, _ := c.Conn.Write(p[:max(int64(len(p))+left, 0)])
	c.killer.kill()
	return n, errors.Join(net.ErrClosed, c.Close())
}

// javaPartition is Java's Utils.murmur2, followed by its choice of a partition.
func javaPartition(key []byte, partitions int32) int32 {
	const m = 0x5bd1e995
	h := 0x9747b28c ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		k := (uint32(key[0]) | uint32(key[1])<<8 | uint32(key[2])<<16 | uint32(key[3])<<24) * m
		h = h*m ^ (k^k>>24)*m
	}
	for i, b := range key {
		h ^= uint32(b) << (8 * i)
	}
	if len(key) > 0 {
		h *= m
	}
	h = (h ^ h>>13) * m
	return int32((h^h>>15)&0x7fffffff) % partitions
}

// repartitioned returns copies of the records as a replay orders and partitions them by key.
func repartitioned(records []*kgo.Record, partitions int32) (all []*kgo.Record) {
	for _, r := range slices.SortedStableFunc(slices.Values(records), func(a, b *kgo.Record) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}) {
		moved := *r
		moved.Partition %= partitions
		if r.Key != nil {
			moved.Partition = javaPartition(r.Key, partitions)
		}
		all = append(all, &moved)
	}
	return all
}
