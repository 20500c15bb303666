//go:build synctests

package sim

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// fileDamage changes a file of a stopped broker.
type fileDamage func(t *testing.T, n *cluster.Node, path string)

func flipping(text string, bit int) fileDamage {
	return func(t *testing.T, n *cluster.Node, path string) { flipIn(t, n, path, text, bit) }
}

func removing(t *testing.T, n *cluster.Node, path string) { must.Succeed(t, n.FS.Remove(path)) }

func emptying(t *testing.T, n *cluster.Node, path string) {
	must.Succeed(t, vfs.ReplaceFile(n.FS, path, nil))
}

// flippingCase changes a letter of the topic id, so that the id stays well-formed.
func flippingCase(t *testing.T, n *cluster.Node, path string) {
	content, err := vfs.ReadFile(n.FS, path)
	must.Succeed(t, err)
	at := bytes.LastIndexFunc(content[:len(content)-1], func(r rune) bool { return 'a' <= r && r <= 'z' })
	n.FlipBit(t, path, int64(at), 5)
}

// The log has the offsets 150 to 1000, and its leader epochs begin at 150, 500, 700 and 900.
func TestDamagedCheckpoints(t *testing.T) {
	const epochs, starts = "t-0/" + checkpoint.LeaderEpochFile, checkpoint.LogStartOffsetFile
	all := scenarios{}
	for _, d := range []struct {
		name, file string
		damage     fileDamage
	}{
		{"raised start", starts, flipping("150", 3)},
		{"lowered start", starts, flipping("150", 0)},
		{"removed start", starts, removing},
		{"emptied start", starts, emptying},
		{"raised first epoch", epochs, flipping("0 150", 0)},
		{"raised last epoch", epochs, flipping("3 900", 2)},
		{"late first epoch", epochs, flipping("150", 1)},
		{"early first epoch", epochs, flipping("150", 0)},
		{"early second epoch", epochs, flipping("500", 0)},
		{"early last epoch", epochs, flipping("900", 0)},
		{"disordered epochs", epochs, flipping("500", 2)},
		{"removed epochs", epochs, removing},
		{"raised high watermark", checkpoint.HighWatermarkFile, flipping("1000", 1)},
		{"removed high watermark", checkpoint.HighWatermarkFile, removing},
		{"raised recovery point", checkpoint.RecoveryPointFile, flipping("1000", 1)},
		{"topic id", "t-0/" + checkpoint.PartitionMetadataFile, flippingCase},
	} {
		all[d.name+" on a follower"] = damagedCheckpoint(d.file, d.damage, false)
		all[d.name+" on the leader"] = damagedCheckpoint(d.file, d.damage, true)
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, all)
}

// damagedCheckpoint damages a file of broker 2, which then leads. Broker 3 returns from the end of the first epoch.
func damagedCheckpoint(file string, damage fileDamage, leadsFirst bool) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", map[string]string{"segment.ms": "1500"}, []int32{1, 2, 3})
		fillBatches(t, c, 5)
		c.DeleteRecords(t, "t", 150)
		c.Broker(3).Stop(t)
		for i, batches := range []int{2, 2, 1} {
			c.Broker(int32(1 + i%2)).Stop(t)
			c.Broker(int32(1 + i%2)).Start(t)
			c.WaitFor(t, "t", "two in sync", func(p cluster.Partition) bool { return len(p.ISR) == 2 })
			fillBatches(t, c, batches)
		}
		n := c.Broker(2)
		if leadsFirst {
			c.Broker(1).Stop(t)
		}
		n.Stop(t)
		damage(t, n, n.Dir()+"/"+file)
		n.Start(t)
		c.EndFaults(t)
		c.WaitInSync(t, "t")
		for _, leader := range []*cluster.Node{n, c.Broker(1), c.Broker(3)} {
			c.MakeLeader(t, "t", leader)
			time.Sleep(2 * time.Second)
			leader.ReadThrough(t, "t", 0, 150, 1000)
			if cut := leader.PartitionFiles("t", 0, "cut-0*"); leader != n && len(cut) > 0 {
				t.Errorf("%v has truncated its log: %v", leader, cut)
			}
		}
	}
}

// No file of the new leader shows that it has lost records, so only its followers can tell.
func TestLeaderWithoutCommittedRecordsYields(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
		fillBatches(t, c, 3)
		n := c.Broker(2)
		c.Block(n, c.Broker(1))
		time.Sleep(time.Second)
		put(t, c.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()), "key", "value")
		// This fetch stands for a broker that acknowledges the record and then loses it.
		fetch, in := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		fetch.Version, fetch.ReplicaID, fetch.SessionEpoch, in.FetchOffset = 11, n.ID, -1, 301
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{in}}}
		_, err := c.Broker(1).Conn.RequestPinned(t.Context(), fetch)
		must.Succeed(t, err)
		time.Sleep(time.Second)
		// Broker 1 truncates and rejoins before broker 3 can object, so it is elected next and has to yield too.
		c.Block(c.Broker(3), n)
		c.Broker(1).Stop(t)
		c.Broker(1).Start(t)
		time.Sleep(time.Second)
		c.EndFaults(t)
		time.Sleep(10 * time.Second)
		if end := offsetOf(t, c, replica.Latest); end != 301 {
			t.Errorf("%d of 301 records are left", end)
		}
		for _, n := range c.Brokers[:2] {
			if !strings.Contains(n.History(), "it lacks committed records") {
				t.Errorf("%v has not yielded", n)
			}
		}
	})
}

// The followers have deleted the segments below the start offset, so they try to fetch them from a leader that starts
// earlier. They must correct that leader instead.
func TestDamagedStartAtASegmentBoundary(t *testing.T) {
	scenario := func(file string, damage fileDamage, wait time.Duration) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "t", map[string]string{"segment.ms": "100"}, []int32{1, 2, 3})
			fillBatches(t, c, 5)
			c.DeleteRecords(t, "t", 300)
			time.Sleep(wait)
			for _, id := range []int32{3, 2, 1} {
				c.Broker(id).Stop(t)
			}
			damage(t, c.Broker(1), c.Broker(1).Dir()+"/"+file)
			c.Broker(1).Start(t)
			c.EndFaults(t)
			c.WaitInSync(t, "t")
			for _, n := range c.Brokers {
				c.MakeLeader(t, "t", n)
				n.ReadThrough(t, "t", 0, 300, 500)
			}
		}
	}
	const epochs = "t-0/" + checkpoint.LeaderEpochFile
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"lowered start":               scenario(checkpoint.LogStartOffsetFile, flipping("300", 1), 0),
		"early epoch":                 scenario(epochs, flipping("300", 1), 0),
		"early epoch after retention": scenario(epochs, flipping("300", 1), 6*time.Minute),
	})
}

func TestLeaderKeepsItsStartWithOneFileAndNoFollower(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1, 2})
		fillBatches(t, c, 2)
		c.DeleteRecords(t, "t", 150)
		c.Broker(2).Stop(t)
		n := c.Broker(1)
		for _, file := range []string{checkpoint.LogStartOffsetFile, "t-0/" + checkpoint.LeaderEpochFile} {
			n.Stop(t)
			removing(t, n, n.Dir()+"/"+file)
			n.Start(t)
			n.ReadThrough(t, "t", 0, 150, 200)
		}
	})
}
