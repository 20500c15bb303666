//go:build oracle

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/proc"
)

// rollingScenario restarts each broker in turn. The judge fails it if the producer reports a single error.
func rollingScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "rolling")
	for _, n := range c.Brokers {
		c.WaitInSync(t, w.topic)
		n.stopCleanly(t)
		if c.canFailOver(t, w.topic, n) {
			w.Progress(t)
		}
		n.Start(t)
	}
	w.Judge(t)
}

// relayScenario hands a Java broker's id and directory to Tidemark and back. Each of them leads and coordinates.
func relayScenario(t *testing.T, c *Cluster) {
	w, n := c.StartLoad(t, "relay"), c.Broker(1)
	w.UseCoordinators(t)
	c.ElectPreferred(t, w.topic)
	w.Progress(t)
	segment, err := os.Open(n.segmentFiles(w.topic, 0)[0]) // while it is open, no other file gets its inode
	must(t, err)
	defer segment.Close()
	original, err := segment.Stat()
	must(t, err)
	for _, kind := range slices.Repeat([]Kind{Go, Java}, roundCount(t)) {
		n.handOver(t, kind)
		for _, topic := range append(coordinatorTopics, w.topic) {
			c.WaitInSync(t, topic)
		}
		c.ElectPreferred(t, w.topic)
		w.Progress(t)
		if now, err := os.Stat(segment.Name()); err != nil || !os.SameFile(original, now) {
			t.Fatalf("%v has copied the log again (%v)", n, err)
		}
	}
	t.Logf("%d rounds from Kafka to Tidemark and back", roundCount(t))
	w.Judge(t)
}

// handOver restarts a broker as another kind. The directory must keep its id and pass on the broker epoch.
func (n *Node) handOver(t *testing.T, kind Kind) {
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(n.Dir, name))
		must(t, err)
		return content
	}
	directoryID := func() string { return string(regexp.MustCompile(`directory\.id=.+`).Find(read("meta.properties"))) }
	id := directoryID()
	n.stopCleanly(t)
	var marker struct{ BrokerEpoch int64 }
	must(t, json.Unmarshal(read(".kafka_cleanshutdown"), &marker))
	output, field := n.Log(), "broker_epoch"
	n.Kind = kind
	n.Start(t)
	if kind == Go {
		output, field = n.Log(), "previous_epoch"
	}
	if want := fmt.Sprint(field, "=", marker.BrokerEpoch); !slices.Contains(strings.Fields(output), want) {
		t.Fatalf("Tidemark did not register with %s:\n%s", want, output)
	}
	if now := directoryID(); now != id {
		t.Fatalf("%v changed %s to %s", n, id, now)
	}
}

// waitForTool repeats one of Kafka's tools until it succeeds and its output matches a pattern.
func (n *Node) waitForTool(t *testing.T, pattern, name string, args ...string) {
	t.Helper()
	retry(t, name+" to print "+pattern, func(context.Context) error {
		if r := n.Tool(t, name, args...); r.Exit != 0 || !regexp.MustCompile(pattern).MatchString(r.Stdout) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

// toolsScenario runs Kafka's tools through each broker. Each must see the whole cluster.
func toolsScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "tools")
	w.UseCoordinators(t)
	for _, n := range c.Brokers {
		n.waitForTool(t, `Partition: 2\s+Leader: \d\s+Replicas: 3,1,2\s+Isr: \d,\d,\d`,
			"kafka-topics", "--describe", "--topic", w.topic)
		n.waitForTool(t, `(?s)(tools-classic\s+tools\s+\d\s+\d+\s+\d+\s+\d+\s.*){3}`,
			"kafka-consumer-groups", "--describe", "--group", "tools-classic")
		n.waitForTool(t, `("partition":"tools-0".*){3}`, "kafka-log-dirs", "--describe", "--topic-list", w.topic)
		n.waitForTool(t, `(?s)(tools-teller-\d\s.*){3}`, "kafka-transactions", "list")
	}
	w.Judge(t)
}

// reassignScenario moves a partition from Kafka to Tidemark and back, with Kafka's tool and through a Go broker.
func reassignScenario(t *testing.T, c *Cluster) {
	const topic = "reassign"
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "1"}, []int32{1}) // one of two replicas is cut off
	w, plan := c.StartLoad(t, topic), filepath.Join(t.TempDir(), "plan.json")
	tool := func(pattern string, args ...string) {
		c.Broker(2).waitForTool(t, pattern, "kafka-reassign-partitions", append(args, "--reassignment-json-file", plan)...)
	}
	execute := func(replicas string) {
		must(t, os.WriteFile(plan, fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":%s}]}`,
			topic, replicas), 0o600))
		tool("Successfully started", "--execute", "--additional", "--throttle", "1000000")
	}
	expect := func(replicas ...int32) {
		c.WaitFor(t, topic, fmt.Sprint("replicas ", replicas), func(p Partition) bool {
			return slices.Equal(slices.Sorted(slices.Values(p.Replicas)), replicas)
		})
		w.Progress(t)
		retry(t, "logs on the replicas only", func(context.Context) error {
			for _, n := range c.Brokers {
				if files := n.segmentFiles(topic, 0); (len(files) > 0) != slices.Contains(replicas, n.ID) {
					return fmt.Errorf("%v has %q", n, files)
				}
			}
			return nil
		})
	}
	execute("[2]")
	expect(2)
	c.Cut(c.Broker(3), c.Broker(2)) // keeps the next move from completing
	execute("[3]")
	expect(2, 3)
	tool("Successfully cancelled|None of the specified", "--cancel")
	expect(2)
	c.Heal()
	execute("[1,3]")
	expect(1, 3)
	tool("is completed", "--verify")
	w.Judge(t)
}

// upgradeScenario raises metadata.version from 29 to 30 without a restart.
func upgradeScenario(t *testing.T, c *Cluster) {
	expect := func(level int16) {
		for _, n := range c.Brokers {
			retry(t, fmt.Sprintf("level %d on %v", level, n), func(ctx context.Context) error {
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
	w := c.StartLoad(t, "upgrade")
	expect(29)
	c.Broker(2).waitForTool(t, "upgraded to 30", "kafka-features", "upgrade", "--feature", "metadata.version=30")
	expect(30)
	w.Judge(t)
}

// verificationScenario lets Kafka's own tools judge the replicas and the copies of the metadata log.
func verificationScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "verification")
	retry(t, "kafka-replica-verification", func(context.Context) error { return c.verifyReplicas(t, w.topic) })
	for _, n := range c.Brokers {
		withoutLag := fmt.Sprintf(`(?m)^%d\s+\S+\s+\d+\s+0\s.*Observer`, n.ID)
		n.waitForTool(t, withoutLag, "kafka-metadata-quorum", "describe", "--replication")
	}
	w.Judge(t)
}

// verifyReplicas runs Kafka's tool once. It reads the metadata only at its start, so it ends or makes no progress if a
// broker is fenced just then.
func (c *Cluster) verifyReplicas(t *testing.T, topic string) error {
	before := c.WaitInSync(t, topic)
	sameLeader := func(p Partition) bool { return p.LeaderEpoch == before[p.Partition].LeaderEpoch }
	tool := proc.Start(t, "verification", "java", c.Kafka.JavaArgs("kafka-replica-verification",
		"--broker-list", c.Broker(2).Addr, "--topics-include", topic, "--time", "-2", "--report-interval-ms", "100")...)
	defer tool.Kill(t)
	// The tool reports the offset up to which it has compared the partition with the largest lag.
	compared := regexp.MustCompile(`max lag is \d+ for partition \S+ at offset \d{2,} among 3 partitions`)
	for over, timeout := false, time.After(proc.Patience/2); !over; {
		select {
		case <-tool.Ended():
			over = true
		case <-timeout:
			over = true
		case <-time.After(100 * time.Millisecond):
		}
		if output := tool.Log(); strings.Contains(output, "doesn't match") {
			// The tool also reads uncommitted records, in which a deposed leader may differ until it truncates.
			if _, err := c.check(t.Context(), topic, sameLeader); err != nil {
				return fmt.Errorf("the replicas differ after an election (%w):\n%s", err, proc.Tail(output, 20))
			}
			t.Fatal(output)
		} else if len(compared.FindAllString(output, 5)) == 5 {
			return nil
		}
	}
	return fmt.Errorf("it has printed:\n%s", proc.Tail(tool.Log(), 20))
}
