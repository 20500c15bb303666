//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// forwardsAlike checks that Tidemark gives Java's answer in each version of the forwarded requests. Java logs some of
// them as invalid, so no load can be judged afterwards.
func (m membership) forwardsAlike(t *testing.T) {
	m.CreateTopic(t, "a", nil, []int32{1, 2})
	for key, last := range m.wantSameVersions(t) {
		if key == kmsg.UpdateFeatures {
			continue // its request would change a level
		}
		for version := protocol.KafkaRange(key.Int16()).Min; version <= last; version++ {
			wantSameAnswer(t, m.java.Conn, m.ours.Conn, key, version)
		}
	}
}

// wantSameVersions waits until the first two brokers offer the same newest version of each forwarded request, and
// returns those.
func (c *Cluster) wantSameVersions(t *testing.T) (newest map[kmsg.Key]int16) {
	retry(t, "equal versions", func(ctx context.Context) error {
		newest = c.Broker(1).newestForwarded(ctx)
		if got := c.Broker(2).newestForwarded(ctx); len(got) == 0 || !maps.Equal(got, newest) {
			return fmt.Errorf("the first broker advertises %v, and the second %v", newest, got)
		}
		return nil
	})
	return newest
}

// newToolsScenario checks that newer tools work through Tidemark, whatever the controller's age.
func newToolsScenario(t *testing.T, c *Cluster) {
	c.wantSameVersions(t)
	ours := c.Broker(2)
	tools, target := oracle.Get(t, oracle.Version), append([]string{"--bootstrap-server", ours.Addr},
		c.security.toolArgs(t)...)
	for _, command := range [][]string{{"kafka-features", "describe"}, {"kafka-metadata-quorum", "describe", "--status"},
		{"kafka-reassign-partitions", "--list"}} {
		args := slices.Concat(target, command[1:])
		tools.MustTool(t, command[0], args...)
		runOwnTool(t, command[0], args...)
	}
}

// newestForwarded returns the highest version of each forwarded request, or nil if the broker does not answer.
func (n *Node) newestForwarded(ctx context.Context) map[kmsg.Key]int16 {
	resp, err := n.Conn.RequestPinned(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return nil
	}
	newest := map[kmsg.Key]int16{}
	for _, k := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		if repeatable[kmsg.Key(k.ApiKey)] != "" {
			newest[kmsg.Key(k.ApiKey)] = k.MaxVersion
		}
	}
	return newest
}

// strayWritesScenario writes to partitions that are not in the producer's transaction. The leader asks the coordinator,
// and each program plays both parts. The producer must get an error that its version knows.
func strayWritesScenario(t *testing.T, c *Cluster) {
	w := &Load{cluster: c, topic: "stray", ctx: t.Context()}
	c.CreateTopic(t, w.topic, nil, []int32{1}, []int32{2})
	c.placeTransactions(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	for i := range 3 { // the ids hash to different partitions
		id := fmt.Sprint("stray-", i)
		batch := ledger.Batch{Transactional: true, Records: []ledger.Record{{}}}
		c.atAnyBroker(t, "a producer id", func(ctx context.Context, conn *peer.Conn) error {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &id, 60_000
			resp, err := req.RequestWith(ctx, conn)
			if err != nil {
				return err
			}
			batch.ProducerID, batch.Epoch = resp.ProducerID, resp.ProducerEpoch
			return kerr.ErrorForCode(resp.ErrorCode)
		})
		for partition := range int32(2) {
			retry(t, "the refusal of "+id, func(context.Context) error {
				_, err := w.send(c.Broker(partition+1).Conn, partition, 1, batch, id)
				switch {
				case errors.Is(err, kerr.InvalidTxnState):
					return nil
				case !kerr.IsRetriable(err):
					t.Fatalf("broker %d answers %v, and %v coordinates", partition+1, err, c.transactionCoordinator(t, id))
				}
				return err
			})
		}
	}
}

// whyScenario asks Tidemark about a healthy cluster. Both of its brokers must answer, and no Java node may be asked.
func whyScenario(t *testing.T, c *Cluster) {
	w, n := c.StartLoad(t, "why"), c.Broker(2)
	retry(t, "an answer of why", func(context.Context) error {
		r := proc.Run(t, "", proc.Tidemark(t), "why", "--admin", n.AdminAddr, "--for", "1s", "--topic", w.topic)
		return lacks(r.Stdout+r.Stderr, "3 partitions with 3 replicas, of which 2 could be examined", "Found 0 causes",
			"node 1, because it runs Kafka", "node 101, because it runs Kafka")
	})
	retry(t, "the page of the nodes", func(ctx context.Context) error {
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.AdminAddr+"/?view=nodes", nil)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		page, err := io.ReadAll(resp.Body)
		return errors.Join(err, resp.Body.Close(), lacks(string(page), "runs Kafka", n.Dir, c.Broker(3).Dir))
	})
	w.Judge(t)
}

// replacementScenario gives the last Java broker to Tidemark, then two brokers to Java, and then restores the mix.
// Partitions and coordinators thus pass between the programs in both directions.
func replacementScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "replacement")
	w.UseCoordinators(t)
	steps := []struct {
		broker int32
		kind   Kind
	}{{1, Go}, {2, Java}, {1, Java}, {2, Go}}
	for _, step := range steps {
		c.Broker(step.broker).handOver(t, step.kind)
		for _, topic := range append(coordinatorTopics, w.topic) {
			c.WaitInSync(t, topic)
		}
		c.ElectPreferred(t, w.topic)
		w.Progress(t)
	}
	w.Judge(t)
}

// departureScenario lets a Tidemark broker join with an empty directory, take a partition over, and leave for good.
func departureScenario(t *testing.T, c *Cluster) {
	const topic = "departure"
	c.CreateTopic(t, topic, nil, []int32{1})
	c.fillTopic(t, topic, 100)
	n := c.AddBroker(Go)
	n.Start(t)
	c.moveReplicas(t, topic, []int32{n.ID})
	c.checkTopic(t, topic, 100)
	c.moveReplicas(t, topic, []int32{1})
	n.stopCleanly(t)
	c.Brokers = c.Brokers[:len(c.Brokers)-1]
	runOwnTool(t, "kafka-cluster", slices.Concat([]string{"unregister", "--bootstrap-server", c.Broker(2).Addr, "--id",
		fmt.Sprint(n.ID)}, c.security.toolArgs(t))...)
	retry(t, "the end of the registration", func(context.Context) error {
		if b := c.Broker(1).storedImage(t).Broker(n.ID); b != nil {
			return fmt.Errorf("%+v", b)
		}
		return nil
	})
	c.checkTopic(t, topic, 100)
}

// lacks returns an error unless a text has all of some others.
func lacks(text string, wanted ...string) error {
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			return fmt.Errorf("%q is missing in:\n%s", want, proc.Tail(text, 30))
		}
	}
	return nil
}
