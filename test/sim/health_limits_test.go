//go:build synctests

package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// When no broker reaches another, each concludes that it is the unreachable one.
func TestPartitionsKeepALeaderWithoutInterBrokerLinks(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		write := healthWriter(t, c, nil)
		for _, n := range c.Brokers {
			c.Block(n, c.Brokers...)
		}
		for range 160 {
			time.Sleep(250 * time.Millisecond)
			for id, p := range c.Controllers[0].StoredImage(t).Topic(healthTopic).Partitions() {
				if p.Leader < 0 {
					t.Fatalf("partition %d has no leader", id)
				}
			}
		}
		write(30 * time.Second)
		c.Heal()
		c.WaitInSync(t, healthTopic)
		c.CompareReplicas(t, healthTopic)
	})
}

func TestRetentionFreesTheFullDiskOfAFollower(t *testing.T) {
	const topic = "expiring"
	test := func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, topic, map[string]string{"segment.bytes": "1048576"}, []int32{1, 2, 3})
		fillSegments(t, c, topic, 7)
		n := c.Broker(3)
		n.FillDisk()
		defer n.HealDisk()
		fillSegments(t, c, topic, 1)
		c.WaitFor(t, topic, "a smaller ISR", func(p cluster.Partition) bool { return len(p.ISR) == 2 })
		must.Succeed(t, cluster.RequestConfig(t.Context(), c, topic, "retention.ms", "1000"))
		cluster.Retry(t, "the deletion", func(context.Context) error {
			if files := n.PartitionFiles(topic, 0, "0*.log*"); len(files) > 1 {
				return fmt.Errorf("%v still has %v", n, files)
			}
			return nil
		})
		n.HealDisk()
		c.WaitInSync(t, topic)
	}
	runEach(t, frequentRetention, scenarios{"fenced": test, "withdrawn": func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "sole", nil, []int32{3}) // keeps the broker unfenced
		test(t, c)
	}})
}

// All disks have the same fault and recover together, at a different point between two checks in each round.
func TestNodeStaysAfterItsDiskHasRecovered(t *testing.T) {
	all := scenarios{}
	for name, fault := range map[string]func(*cluster.Node){
		"slow": func(n *cluster.Node) { n.SlowDisk(2 * time.Second) },
		"hung": func(n *cluster.Node) { n.HangDisk() },
		"full": func(n *cluster.Node) { n.FillDisk() },
	} {
		all[name] = func(t *testing.T, c *cluster.Cluster) {
			write, client := healthWriter(t, c, nil), c.Client(t, kgo.MetadataMinAge(100*time.Millisecond))
			for round := range 8 {
				for _, n := range c.Brokers {
					fault(n)
					client.Produce(t.Context(), &kgo.Record{Topic: healthTopic, Partition: n.ID - 1}, nil)
				}
				time.Sleep(3*time.Second + time.Duration(round)*430*time.Millisecond)
				for _, n := range c.Brokers {
					n.HealDisk()
				}
				time.Sleep(3 * time.Second)
				write(5 * time.Second)
			}
			wantNoneAside(t, c.Brokers...)
		}
	}
	runEach(t, healthOptions, all)
}
