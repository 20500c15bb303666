package why_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/test/harness/connecttest"
	"tidemark/test/harness/node"
	"tidemark/test/harness/simnet"
	"tidemark/test/harness/trial"
)

// startCluster starts controller 0 and the brokers 1 to 3, and returns the nodes by id.
func startCluster(t *testing.T, nw *simnet.Network) (nodes []*fixture) {
	for id := range 4 {
		w := newFixture(t, true).on(nw.Host(fmt.Sprint("node", id)))
		role, listener := "broker", fmt.Sprintf("PLAINTEXT://%s:9092", w.host.IP) // the tools cannot resolve simulated names
		if id == 0 {
			role, listener = "controller", "CONTROLLER://node0:9093"
		}
		w.startNode("listeners="+listener, "advertised.listeners="+listener, "process.roles="+role,
			fmt.Sprint("node.id=", id), "controller.quorum.voters=0@node0:9093", "log.cleaner.backoff.ms=15000")
		nodes = append(nodes, w)
	}
	nodes[1].admin = kadm.NewClient(nodes[1].client())
	return nodes
}

// moveToThird starts a reassignment of a few megabytes, and returns a check that it has not finished.
func (w *fixture) moveToThird(flags string) func() bool {
	w.createOn(w.topic, 1, 2)
	for range 8 {
		w.put(0, "k", strings.Repeat("v", 900*kib), time.Hour)
	}
	plan := w.TempDir() + "/plan.json"
	w.must(os.WriteFile(plan, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1,3]}]}`),
		0o600))
	w.paste("tidemark kafka-reassign-partitions --bootstrap-server " + w.address + " --execute " + flags +
		" --reassignment-json-file " + plan)
	return func() bool { return strings.Contains(w.describeTopics(""), "Adding Replicas: 3") }
}

var clusterCures = []struct {
	cause string
	build func(w *fixture, nodes []*fixture) (symptom func() bool)
}{
	{"broker-down", func(w *fixture, nodes []*fixture) func() bool {
		w.createOn(w.topic, 1, 3)
		nodes[3].node.Stop(w)
		w.question.Topics = []string{w.topic}
		return w.lists("--under-replicated-partitions")
	}},
	{"broker-down", func(w *fixture, nodes []*fixture) func() bool {
		nodes[3].node.Stop(w)
		return func() bool {
			return strings.Contains(w.paste("tidemark kafka-cluster list-endpoints --include-fenced-brokers "+
				"--bootstrap-server "+w.address), nodes[3].host.IP.String())
		}
	}},
	{"unregistered-broker", func(w *fixture, nodes []*fixture) func() bool {
		w.createOn(w.topic, 1, 3)
		nodes[3].node.Stop(w)
		w.paste("tidemark kafka-cluster unregister --id 3 --bootstrap-server " + w.address)
		return w.lists("--under-replicated-partitions")
	}},
	{"too-few-replicas", func(w *fixture, nodes []*fixture) func() bool {
		w.createOn(w.topic, 1, 3)
		nodes[3].node.Stop(w)
		w.question.Area = "producers"
		return w.lists("--under-min-isr-partitions")
	}},
	{"offline-partition", func(w *fixture, nodes []*fixture) func() bool {
		w.createOn(w.topic, 3, 2)
		w.alter(w.topic, "min.insync.replicas", "1")
		time.Sleep(time.Second)
		nodes[2].node.Stop(w)
		nodes[3].node.Stop(w)
		nodes[2].node.Start(w)
		w.Cleanup(func() { nodes[2].node.Stop(w) })
		w.question.Topics = []string{w.topic}
		return w.lists("--unavailable-partitions")
	}},
	{"single-replica", func(w *fixture, _ []*fixture) func() bool {
		w.createOn("a", 1)
		w.createOn("b", 2)
		return func() bool { return strings.Contains(w.describeTopics(""), "ReplicationFactor: 1") }
	}},
	{"empty-broker", func(w *fixture, _ []*fixture) func() bool {
		w.createOn("a", 1, 2)
		w.createOn("b", 1, 2)
		return func() bool { return strings.Count(w.describeTopics(""), "Replicas: 1,2") == 2 }
	}},
	{"slow-reassignment", func(w *fixture, _ []*fixture) func() bool { return w.moveToThird("--throttle 100") }},
}

func TestAdviceCuresTheCluster(t *testing.T) {
	for _, c := range trial.Sample(4, clusterCures) {
		t.Run(c.cause, func(t *testing.T) {
			t.Parallel()
			simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
				nodes := startCluster(t, nw)
				cure{cause: c.cause, build: func(w *fixture) func() bool { return c.build(w, nodes) }}.check(nodes[1])
			})
		})
	}
}

func TestReassignmentWithoutProgressIsReported(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		nodes := startCluster(t, nw)
		nw.Partition(nodes[3].host, nodes[1].host)
		nodes[2].moveToThird("") // its clients can reach every broker
		nodes[0].awaitResponse("all=true", `"cause":"slow-reassignment","severity":"note"`)
		time.Sleep(time.Minute)
		nodes[0].awaitResponse("", "to broker 3 has made no progress for 1m")
	})
}

func TestEmptyBrokerRestoresAPartitionWithoutReplicas(t *testing.T) {
	for _, c := range []struct{ replicas, unregistered []int32 }{{ids(3), nil}, {ids(3), ids(3)}, {ids(3, 2), ids(2)}} {
		simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
			nodes := startCluster(t, nw)
			w, replaced := nodes[1], nodes[3]
			w.createOn(w.topic, c.replicas...)
			w.put(0, "k", "v", 0)
			for _, id := range c.replicas {
				nodes[id].node.Stop(w)
			}
			for _, id := range c.unregistered {
				w.paste(fmt.Sprintf("tidemark kafka-cluster unregister --id %d --bootstrap-server %s", id, w.address))
			}
			w.awaitResponse("", "pass --accept-lost-logs once")
			w.must(os.RemoveAll(replaced.dir))
			replaced.node.Kind = node.InProcess{Configure: func(o *broker.Options) { o.AcceptLostLogs = true }}
			replaced.node.Start(w)
			w.Cleanup(func() { replaced.node.Stop(w) })
			time.Sleep(settleTime)
			if len(c.replicas) > 1 { // the second run of why suggests the election
				cure{cause: "offline-partition", build: func(w *fixture) func() bool {
					return w.lists("--unavailable-partitions")
				}}.check(w)
			}
			if w.lists("--unavailable-partitions")() {
				t.Errorf("%+v: the partition is still offline: %+v", c, w.askBroker().Findings)
			}
		})
	}
}

func TestAdviceAddsReplicasToTopicsBelowTheirMinimum(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		w := startCluster(t, nw)[1]
		w.createOn(w.topic, 1)
		w.createOn("inherits", 2)
		w.put(0, "k", strings.Repeat("v", 100*kib), 0) // a long move at the throttle below
		configs := "tidemark kafka-configs --bootstrap-server " + w.address
		w.paste(configs + " --alter --broker-defaults --add-config min.insync.replicas=2")
		w.paste(configs + " --alter --topic inherits --delete-config min.insync.replicas")
		time.Sleep(settleTime)
		describe := configs + " --describe --entity-type topics"
		before := w.paste(describe)
		for _, command := range commandsOf(w.askBroker().Findings[0]) {
			if strings.HasPrefix(command, "tidemark cluster") {
				command += " --apply --throttle 10KiB"
			}
			w.paste(command)
			time.Sleep(settleTime)
		}
		if strings.Count(w.describeTopics(""), "ReplicationFactor: 3") != 2 || w.paste(describe) != before {
			t.Error("want three replicas and unchanged configs")
		}
	})
}

func TestAdviceCuresAWrongAddressBetweenBrokers(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		nodes := startCluster(t, nw)
		w, third := nodes[1], nodes[3]
		advertise := func(port int) {
			third.node.Stop(w)
			third.node.Settings["advertised.listeners"] = fmt.Sprintf("PLAINTEXT://%s:%d", third.host.IP, port)
			third.node.Start(w)
			time.Sleep(time.Minute)
		}
		w.createOn("follows", 1, 2, 3)
		advertise(9099)
		w.wantAlarm("broker-unreachable", "If it is down, the impact", "correct its advertised.listeners")
		w.createOn("leads", 3, 1, 2)
		time.Sleep(time.Minute)
		w.wantAlarm("unhealthy-node", third.host.IP.String()+":9099", "correct advertised.listeners and restart")
		connecttest.Why(t, w.network, nil, w.address).Want(t, "broker-down", "advertised.listeners may be wrong")
		advertise(9092)
		w.Cleanup(func() { third.node.Stop(w) })
		w.wantNoAlarm()
	})
}
