package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// RollingRestart restarts each broker in turn. The checker fails it if the producer reports a single error.
func RollingRestart(t *testing.T, c *cluster.Cluster) {
	w := c.StartWorkload(t, "rolling")
	for _, n := range c.Brokers {
		c.WaitInSync(t, w.Topic)
		n.Stop(t)
		if c.CanFailOver(t, w.Topic, n) {
			w.AwaitProgress(t)
		}
		n.Start(t)
	}
	w.Check(t)
}

// AdminTools runs the admin tools through each broker. Each must see the whole cluster.
func AdminTools(t *testing.T, c *cluster.Cluster) {
	w := c.StartWorkload(t, "tools")
	w.UseCoordinators(t)
	for _, n := range c.Brokers {
		n.WaitForTool(t, `Partition: 2\s+Leader: \d\s+Replicas: 3,1,2\s+Isr: \d,\d,\d`,
			"kafka-topics", "--describe", "--topic", w.Topic)
		n.WaitForTool(t, `(?s)(tools-classic\s+tools\s+\d\s+\d+\s+\d+\s+\d+\s.*){3}`,
			"kafka-consumer-groups", "--describe", "--group", "tools-classic")
		n.WaitForTool(t, `("partition":"tools-0".*){3}`, "kafka-log-dirs", "--describe", "--topic-list", w.Topic)
		n.WaitForTool(t, `(?s)(tools-transactor-\d\s.*){3}`, "kafka-transactions", "list")
	}
	w.Check(t)
}

// Reassignment moves a partition away from broker 1 and back, with the tool and through broker 2.
func Reassignment(t *testing.T, c *cluster.Cluster) {
	const topic = "reassign"
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "1"}, []int32{1}) // one of two replicas is cut off
	w, plan := c.StartWorkload(t, topic), filepath.Join(t.TempDir(), "plan.json")
	tool := func(pattern string, args ...string) {
		c.Broker(2).WaitForTool(t, pattern, "kafka-reassign-partitions", append(args, "--reassignment-json-file", plan)...)
	}
	execute := func(replicas string) {
		must.Succeed(t, os.WriteFile(plan, fmt.Appendf(nil,
			`{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":%s}]}`, topic, replicas), 0o600))
		tool("Successfully started", "--execute", "--additional", "--throttle", "1000000")
	}
	expect := func(replicas ...int32) {
		c.WaitFor(t, topic, fmt.Sprint("replicas ", replicas), func(p cluster.Partition) bool {
			return slices.Equal(slices.Sorted(slices.Values(p.Replicas)), replicas)
		})
		w.AwaitProgress(t)
		cluster.Retry(t, "logs on the replicas only", func(context.Context) error {
			for _, n := range c.Brokers {
				if files := n.SegmentFiles(topic, 0); (len(files) > 0) != slices.Contains(replicas, n.ID) {
					return fmt.Errorf("%v has %q", n, files)
				}
			}
			return nil
		})
	}
	execute("[2]")
	expect(2)
	c.Block(c.Broker(3), c.Broker(2)) // keeps the next move from completing
	execute("[3]")
	expect(2, 3)
	tool("Successfully cancelled|None of the specified", "--cancel")
	expect(2)
	c.Heal()
	execute("[1,3]")
	expect(1, 3)
	tool("is completed", "--verify")
	w.Check(t)
}

// UpgradeMetadataVersion raises metadata.version from 29 to 30 without a restart.
func UpgradeMetadataVersion(t *testing.T, c *cluster.Cluster) {
	expect := func(level int16) {
		for _, n := range c.Brokers {
			cluster.Retry(t, fmt.Sprintf("level %d on %v", level, n), func(ctx context.Context) error {
				req := kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}
				resp, err := req.RequestWith(ctx, n.Conn)
				wanted := func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
					return f.Name == "metadata.version" && f.MaxVersionLevel == level
				}
				if err == nil && !slices.ContainsFunc(resp.FinalizedFeatures, wanted) {
					return fmt.Errorf("the features are %+v", resp.FinalizedFeatures)
				}
				return err
			})
		}
	}
	w := c.StartWorkload(t, "upgrade")
	expect(29)
	c.Broker(2).WaitForTool(t, "upgraded to 30", "kafka-features", "upgrade", "--feature", "metadata.version=30")
	expect(30)
	w.Check(t)
}

// JoinAndLeave lets a Tidemark broker join with an empty directory, take a partition over, and leave for good.
func JoinAndLeave(t *testing.T, c *cluster.Cluster) {
	const topic = "departure"
	c.CreateTopic(t, topic, nil, []int32{1})
	c.FillTopic(t, topic, 100)
	n := c.AddBroker(cluster.Go)
	n.Start(t)
	c.MoveReplicas(t, topic, []int32{n.ID})
	c.CheckTopic(t, topic, 100)
	c.MoveReplicas(t, topic, []int32{1})
	c.RemoveBroker(t, n)
	cluster.Retry(t, "the end of the registration", func(context.Context) error {
		if b := c.Broker(1).StoredImage(t).Broker(n.ID); b != nil {
			return fmt.Errorf("%+v", b)
		}
		return nil
	})
	c.CheckTopic(t, topic, 100)
}
