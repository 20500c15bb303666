//go:build oracle

package relay

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/relay"
	"tidemark/vfs"
)

// compactedTopic is a topic that every leg's server compacts, with the expected value of each key.
type compactedTopic struct {
	rl      *relay.Relay
	rng     *rand.Rand
	state   map[string]string
	next    map[int64]int32 // sequence numbers of the idempotent producers
	offset  int64           // committed by the group last
	batches int
}

const (
	compactedName  = "compacts"
	compactedGroup = "compacts-group"
	compactedTxn   = "compacts-txn"
)

// TestRelayOfCompaction hands a directory around in which topics are compacted all the time, those of the coordinators
// among them.
func TestRelayOfCompaction(t *testing.T) {
	rl := relay.New(t, oracle.Version, 1, eagerCleaner)
	relayCompacted(rl, "K T K! T! K")
}

var eagerCleaner = map[string]string{"log.cleaner.backoff.ms": "100"}

func relayCompacted(rl *relay.Relay, order string) {
	t := rl.T
	rl.Compacts = true
	c := &compactedTopic{rl: rl, rng: rand.New(rand.NewPCG(7, 7)), state: make(map[string]string),
		next: make(map[int64]int32)}
	for _, l := range relay.Legs(order) {
		rl.Leg++
		t.Run(l.String(), func(t *testing.T) {
			rl.T, rl.AllowedErrors = t, nil
			s := rl.Start(l)
			if rl.Leg == 1 {
				c.create(s)
				rl.CreateGroupTopic(s)
			}
			c.Check(s)
			for _, p := range rl.Parts {
				p.Check(s)
				p.Change(s)
			}
			c.write(s)
			c.transact(s)
			c.commit(s)
			c.idle()
			c.Check(s)
			rl.End(s)
		})
		if t.Failed() {
			t.FailNow()
		}
	}
}

func (c *compactedTopic) create(s *relay.Broker) {
	roll, at := "internal.segment.bytes", "3000"
	if oracle.Before(c.rl.Kafka.Version, "4.1") {
		roll, at = "segment.ms", "50"
	}
	s.CreateTopic(c.rl.T, compactedName, 1, "cleanup.policy", "compact", roll, at,
		"index.interval.bytes", "200", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "2000",
		"file.delete.delay.ms", "100")
	c.commit(s)
	c.transact(s)
	for _, internal := range []string{"__consumer_offsets", "__transaction_state"} {
		must.Succeed(c.rl.T, s.SetConfigs(c.rl.T, kmsg.ConfigResourceTypeTopic, internal, "segment.ms", "50",
			"min.cleanable.dirty.ratio", "0", "file.delete.delay.ms", "100", "delete.retention.ms", "500"))
	}
}

// note takes in a record that readers of committed records see.
func (c *compactedTopic) note(key string, value []byte) {
	if value == nil {
		delete(c.state, key)
	} else {
		c.state[key] = string(value)
	}
}

// write sends batches of idempotent producers, whose sequence numbers go on from leg to leg, and of none.
func (c *compactedTopic) write(s *relay.Broker) {
	for range 60 {
		b := ledger.Batch{Codec: []record.Codec{record.None, record.LZ4, record.Zstd}[c.rng.IntN(3)], ProducerID: -1}
		if who := c.rng.IntN(4); who > 0 {
			b.ProducerID = 5000 + int64(who)
			b.Sequence = c.next[b.ProducerID]
		}
		for range 1 + c.rng.IntN(6) {
			r := ledger.Record{Timestamp: time.Now().UnixMilli(), Key: fmt.Appendf(nil, "key-%d", c.rng.IntN(40))}
			if c.rng.IntN(5) > 0 {
				r.Value = fmt.Appendf(nil, "%d-%d", c.rl.Leg, c.batches)
			}
			b.Records = append(b.Records, r)
		}
		got, err := s.Produce(compactedName, 0, must.Value(b.Encode()))
		if err != nil || got.Err() != nil {
			c.rl.T.Fatalf("produce: %v %v", err, got.Err())
		}
		for _, r := range b.Records {
			c.note(string(r.Key), r.Value)
		}
		if b.ProducerID >= 0 {
			c.next[b.ProducerID] += int32(len(b.Records))
		}
		c.batches++
	}
}

// transact does transactions as a stock client does; every other one is aborted.
func (c *compactedTopic) transact(s *relay.Broker) {
	c.rl.T.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.TransactionalID(compactedTxn),
		kgo.DefaultProduceTopic(compactedName))
	must.Succeed(c.rl.T, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for i := range 8 {
		must.Succeed(c.rl.T, client.BeginTransaction())
		written := make(map[string][]byte)
		for range 3 {
			key := fmt.Sprintf("key-%d", c.rng.IntN(40))
			written[key] = fmt.Appendf(nil, "txn-%d-%d", c.rl.Leg, i)
			r := &kgo.Record{Key: []byte(key), Value: written[key]}
			if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
				c.rl.T.Fatalf("produce in a transaction: %v", err)
			}
		}
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(i%2 == 0)); err != nil {
			c.rl.T.Fatalf("end a transaction: %v", err)
		}
		if i%2 == 0 {
			for key, value := range written {
				c.note(key, value)
			}
		}
	}
}

// commit commits offsets of a group, again and again, so that the segments of its topic are rolled.
func (c *compactedTopic) commit(s *relay.Broker) {
	c.rl.T.Helper()
	c.rl.AwaitCoordinator(s, compactedGroup)
	id := s.Metadata(c.rl.T, compactedName)[compactedName].TopicID
	for range 20 {
		c.offset++
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Generation = compactedGroup, -1
		req.SetVersion(8)
		req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: compactedName, TopicID: id,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: c.offset, LeaderEpoch: -1}}}}
		response := ledger.Ask[*kmsg.OffsetCommitResponse](c.rl.T, s.Client, req)
		if err := kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode); err != nil {
			c.rl.T.Fatalf("commit: %v", err)
		}
		time.Sleep(10 * time.Millisecond) // the time of the records goes on, and with it segment.ms
	}
}

// Check reads the topic as a consumer of committed records does, and the group's offset.
func (c *compactedTopic) Check(s *relay.Broker) {
	t := c.rl.T
	t.Helper()
	s.AwaitLeaders(t, compactedName, 1)
	end := s.EndOffset(t, compactedName, 0)
	p := &ledger.Partition{Topic: compactedName, End: end}
	got := make(map[string]string)
	for _, r := range ledger.Consume(t, s.Addr, []*ledger.Partition{p}, true)[p.Name()] {
		switch {
		case r.Control:
		case r.Value == nil:
			delete(got, string(r.Key))
		default:
			got[string(r.Key)] = string(r.Value)
		}
	}
	if !maps.Equal(got, c.state) {
		t.Errorf("what the topic tells: %d keys, want %d:\ngot  %v\nwant %v", len(got), len(c.state), got, c.state)
	}
	if c.offset == 0 {
		return
	}
	c.rl.AwaitCoordinator(s, compactedGroup)
	req := kmsg.NewPtrOffsetFetchRequest()
	rg := kmsg.NewOffsetFetchRequestGroup()
	rg.Group = compactedGroup
	req.Groups = append(req.Groups, rg)
	response := ledger.Ask[*kmsg.OffsetFetchResponse](t, s.Client, req)
	if n := len(response.Groups[0].Topics); n != 1 || response.Groups[0].Topics[0].Partitions[0].Offset != c.offset {
		t.Errorf("committed offset: want %d, got %+v", c.offset, response.Groups[0])
	}
}

// idle waits until every log with the policy compact is compacted up to its last segment, and what was replaced is
// gone.
func (c *compactedTopic) idle() {
	t := c.rl.T
	t.Helper()
	eventually.NoError(t, func() error {
		all, err := checkpoint.ReadOffsets(vfs.OS(), filepath.Join(c.rl.Node.Dir(), checkpoint.CleanerOffsetFile))
		must.Succeed(t, err)
		var dirty []string
		for _, folder := range c.rl.PartitionDirs() {
			name := filepath.Base(folder)
			i := strings.LastIndex(name, "-")
			var partition int32
			if _, err := fmt.Sscan(name[i+1:], &partition); err != nil {
				t.Fatal(err)
			}
			bases := c.bases(folder)
			at := all[kafka.TopicPartition{Topic: name[:i], Partition: partition}]
			for _, file := range c.rl.FileNames(folder) {
				if strings.HasSuffix(file, ".deleted") {
					dirty = append(dirty, file)
				}
			}
			if len(bases) > 1 && at < bases[len(bases)-1] {
				dirty = append(dirty, fmt.Sprintf("%s: %d of %v", name, at, bases))
			}
		}
		if len(dirty) > 0 {
			return fmt.Errorf("not compacted: %v", dirty)
		}
		return nil
	})
}

// bases are the base offsets of the segments in a directory, ascending.
func (c *compactedTopic) bases(folder string) []int64 {
	var out []int64
	for _, name := range c.rl.FileNames(folder) {
		var base int64
		if n, _ := fmt.Sscanf(name, "%020d.log", &base); n == 1 && strings.HasSuffix(name, ".log") {
			out = append(out, base)
		}
	}
	return out
}
