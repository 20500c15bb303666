//go:build synctests

package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

func flushOptions(messages string) cluster.Options {
	return cluster.Options{Combined: cluster.AllGo,
		Settings: map[string]string{"min.insync.replicas": "2", "log.flush.interval.messages": messages}}
}

// The disks are slow, so that the power fails while records wait for their sync.
func TestGroupCommitSurvivesPowerLossOfAll(t *testing.T) {
	t.Parallel()
	for seed := range trial.Seeds(t, 2) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			simulate(t, seed, flushOptions("1"), func(t *testing.T, c *cluster.Cluster) {
				rng := rand.New(rand.NewPCG(seed, 0))
				c.Format(t)
				c.Launch(t)
				faults := c.StartFaultRun(t, "synced", rng)
				for range 2 {
					for _, n := range c.Nodes() {
						n.SlowDisk(time.Duration(1+rng.IntN(6)) * time.Millisecond)
					}
					faults.Inject(cluster.PowerLossOfAll, c.Nodes())
				}
				faults.Check()
				c.Finish(t)
			})
		})
	}
}

// syncedCopies counts a text in the batches that a power loss would leave on a node now.
func syncedCopies(n *cluster.Node, topic, text string) (count int) {
	disk := n.FS.(*vfs.Mem).CrashClone(rand.New(rand.NewPCG(0, 0)), 0)
	for _, dir := range n.Glob(filepath.Join(n.Dir(), topic+"-*")) {
		for _, file := range n.Glob(filepath.Join(dir, "*.log")) {
			data, _ := vfs.ReadFile(disk, file) // a lost file holds no copy
			count += bytes.Count(data, []byte(text))
		}
	}
	return count
}

// earlyAcknowledgments slows each disk in turn, and returns the kinds of responses that arrived before its sync.
func earlyAcknowledgments(t *testing.T, c *cluster.Cluster) (early []string) {
	const topic, commitMarkerKey = "synced", "\x08\x00\x00\x00\x01\x0c" // with the lengths of key and value
	c.CreateTopic(t, topic, nil, []int32{1, 2, 3})
	c.WaitInSync(t, topic)
	plain := kgo.ProducerBatchCompression(kgo.NoCompression())
	all, transactional := c.Client(t, plain), c.Client(t, plain, kgo.TransactionalID("id"))
	leaderOnly := c.Client(t, plain, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	consumer := c.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	produce := func(client *kgo.Client, value string) {
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
	}
	consume := func(value string) {
		for seen := false; !seen; {
			fetches := consumer.PollFetches(t.Context())
			must.Succeed(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { seen = seen || string(r.Value) == value })
		}
	}
	for round, slow := range c.Brokers {
		check := func(kind string, n *cluster.Node, topic, text string) {
			if syncedCopies(n, topic, text) <= round {
				early = append(early, kind)
			}
		}
		slow.SlowDisk(30 * time.Millisecond)
		produce(leaderOnly, "first")
		check("acks=1", c.Broker(1), topic, "first")
		consume("first")
		check("fetch", slow, topic, "first")
		produce(all, "second")
		check("acks=all", slow, topic, "second")

		must.Succeed(t, transactional.BeginTransaction())
		produce(transactional, "third")
		must.Succeed(t, transactional.EndTransaction(t.Context(), kgo.TryCommit))
		consume("third")
		check("marker", slow, topic, commitMarkerKey)

		offsets := kadm.Offsets{topic: {0: {Topic: topic, At: 1, LeaderEpoch: -1, Metadata: "fourth"}}}
		must.Succeed(t, kadm.NewClient(all).CommitAllOffsets(t.Context(), "group", offsets))
		check("offset commit", slow, "__consumer_offsets", "fourth")
		slow.HealDisk()
	}
	slices.Sort(early)
	return slices.Compact(early)
}

// The run without syncs shows that each check can fail.
func TestGroupCommitSyncsBeforeItAcknowledges(t *testing.T) {
	t.Parallel()
	for messages, want := range map[string][]string{
		"1": nil, "1000000": {"acks=1", "acks=all", "fetch", "marker", "offset commit"},
	} {
		t.Run("flush.messages="+messages, func(t *testing.T) {
			run(t, flushOptions(messages), func(t *testing.T, c *cluster.Cluster) {
				if got := earlyAcknowledgments(t, c); !slices.Equal(got, want) {
					t.Errorf("responses before the sync: got %q, want %q", got, want)
				}
			})
		})
	}
}

func TestGroupCommitOutlastsTheProduceTimeout(t *testing.T) {
	run(t, flushOptions("1"), func(t *testing.T, c *cluster.Cluster) {
		const topic = "sole"
		c.CreateTopic(t, topic, nil, []int32{1})
		c.FillTopic(t, topic, 1)
		n := c.Broker(1)
		n.SlowDisk(30 * time.Millisecond)
		batch := record.NewBuilder(record.DefaultBuilderOptions())
		must.Succeed(t, batch.Append(time.Now().UnixMilli(), nil, []byte("value"), nil))
		for i, acks := range []int16{1, -1} {
			request := &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 1, Topics: []kmsg.ProduceRequestTopic{
				{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.Bytes()}}}}}
			response, err := n.Conn.Borrow(t.Context(), request)
			must.Succeed(t, err)
			must.Succeed(t, kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode))
			if syncedCopies(n, topic, "value") <= i {
				t.Errorf("acks=%d: the response arrived before the sync", acks)
			}
		}
	})
}
