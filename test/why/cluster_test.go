package why_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/simnet"
)

// createOn creates a topic whose one partition needs all its replicas.
func (w *fixture) createOn(topic string, replicas ...int32) {
	r := w.send(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}}}}})
	w.must(kerr.ErrorForCode(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
}

func (w *fixture) awaitResponse(query, want string) {
	w.Helper()
	eventually.NoError(w, func() error {
		response, err := w.httpClient().Get("http://" + adminAddr + "/why?" + query)
		w.must(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if !strings.Contains(string(body), want) {
			return fmt.Errorf("want %q in %s", want, body)
		}
		return err
	})
}

// TestCluster asks a node that is only a controller, and two brokers that each have half of the facts.
func TestCluster(t *testing.T) {
	simnet.Run(t, testCluster)
}

func testCluster(t *testing.T, nw *simnet.Network) {
	on := func(host string) *fixture { return newFixture(t, true).on(nw.Host(host)) }
	zero, one, two := on("node0"), on("node1"), on("node2")
	const voters = "controller.quorum.voters=0@node0:9093"
	zero.startNode("listeners=CONTROLLER://node0:9093", "advertised.listeners=CONTROLLER://node0:9093",
		"process.roles=controller", "node.id=0", voters)
	member := func(id string) []string {
		return []string{"listeners=PLAINTEXT://node" + id + ":9092", "process.roles=broker", "node.id=" + id, voters}
	}
	one.startNode(member("1")...)
	one.awaitCoordinator()
	two.startNode(member("2")...)
	one.createOn(one.topic, 2)
	one.createOn("shared", 1, 2)
	one.awaitResponse("topic=shared", `"findings":[]`)
	one.awaitResponse("", `"brokers":{"up":2,"total":2}`)
	one.awaitResponse("topic=orders", `"partitions":1`)
	one.commit(5)
	for _, w := range []*fixture{zero, one, two} {
		w.awaitResponse("group=billing", "has offset 5 for orders-0, which ends at 0")
		w.awaitResponse("group=typo", `there is no group "typo"`)
	}

	two.node.Stop(t)
	for _, w := range []*fixture{zero, one} {
		w.awaitResponse("", `{"findings":[{"type":"cause","area":"cluster","cause":"broker-down","severity":"error"`)
	}
	one.awaitResponse("", `"headline":"Broker is down"`)
	one.awaitResponse("", `"brokers":{"up":1,"total":2}`)
	one.awaitResponse("topic=orders", "Partition orders-0 is offline")
	one.awaitResponse("topic=shared", "only the brokers [1] of [1 2] are in sync")
}

func TestRejectionsReachTheReport(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.start("offsets.topic.replication.factor=3")
		w.create(1, "max.message.bytes=100")
		record := &kgo.Record{Topic: w.topic, Value: make([]byte, kib)}
		err := w.client(kgo.ProducerBatchCompression(kgo.NoCompression())).ProduceSync(w.Context(), record).FirstErr()
		if all := w.askBroker().Findings; len(all) != 2 || all[0].Cause != "internal-topic" ||
			all[1].Cause != "refused-write" {
			t.Errorf("after %v: %+v", err, all)
		}
	})
}
