package broker_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func TestVotersReportTheirIgnoredUsers(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		user := func(name, salt, password string) metadata.Record {
			return metadata.Record{Body: controller.ScramUpsertion{User: name, Mechanism: controller.ScramSHA256,
				Iterations: controller.MinScramIterations, Salt: []byte(salt), SaltedPassword: []byte(password)}.Record()}
		}
		nodes := brokertest.NewTrio(t, nil)
		for i, n := range nodes {
			id := fmt.Sprint(i)
			must.Succeed(t, n.FS.MkdirAll("/data", 0o755))
			must.Succeed(t, metalog.WriteBootstrapRecords(n.FS, "/data", time.Now(), append(controller.BootstrapFeatures(),
				user("same", "s", "p"), user("differs", "s", id), user("only"+id, "s", "p"), user("salted", id, "p"))))
			n.FirstUsers = map[string]string{"shared": "p", "own": id}
		}
		expect := func(text string, want int) {
			t.Helper()
			if got := strings.Count(fmt.Sprint(nodes[0].Log, nodes[1].Log, nodes[2].Log), text); got != want {
				t.Errorf("%d nodes logged %s, want %d", got, text, want)
			}
		}
		nodes.Start()
		expect(`users="[differs only`, 2)
		expect("users=[salted]", 2)
		expect("users=[own]", 2)
		expect("same]", 0)

		nodes.Stop()
		for _, n := range nodes {
			n.FirstUsers = map[string]string{"shared": "p"}
		}
		nodes.Start()
		expect(" users=", 0)
	})
}

func TestVoterWarnsOfItsOwnSCRAMLogin(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		for _, n := range nodes {
			n.FirstUsers = map[string]string{"node": "right"}
		}
		nodes.Start()
		nodes.Stop()
		for i, login := range []string{"username=other password=right", "username=node password=wrong",
			"username=node password=right"} {
			maps.Copy(nodes[i].Properties, map[string]string{
				"listener.security.protocol.map":     "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
				"sasl.enabled.mechanisms":            "SCRAM-SHA-512",
				"sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
				"listener.name.controller.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram." +
					"ScramLoginModule required " + login + ";"})
		}
		nodes.Launch()
		nodes[0].AwaitLine("a SCRAM user that is not in its metadata")
		nodes[1].AwaitLine("a SCRAM password that differs")
		nodes[2].AwaitLine("metadata log is open")
		if strings.Contains(nodes[2].Log.String(), "this controller authenticates") {
			t.Error("the node with the right password has warned")
		}
	})
}
