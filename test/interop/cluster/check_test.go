//go:build oracle

package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

func TestCheckTriesKafkaPeers(t *testing.T) {
	c := cluster.Start(t, cluster.Options{Combined: []cluster.Program{cluster.Java},
		Brokers: []cluster.Program{cluster.Go}, Secured: true})
	expect := func(n *cluster.Node, overrides []string, status int, wanted ...string) {
		t.Helper()
		args := []string{"serve", "--check", "--config", node.WriteProperties(t, n.Settings)}
		for _, override := range overrides {
			args = append(args, "--set", override)
		}
		cluster.Retry(t, "the result of the check", func(context.Context) error { // a busy peer is not reached
			r := proc.Run(t, "", proc.Tidemark(t), args...)
			if r.Exit == status && cluster.ContainsAll(r.Stdout+r.Stderr, wanted...) == nil {
				return nil
			}
			err := fmt.Errorf("want status %d and %q, got %+v", status, wanted, r)
			if r.Exit == 2 || strings.Contains(r.Stdout, "within 5s") || strings.Contains(r.Stdout, "deadline exceeded") {
				return err
			}
			t.Error(err)
			return nil
		})
	}
	n := c.Broker(2)
	expect(c.Broker(1), []string{"tidemark.controller.open=true"}, 0, "accepted: broker 2")
	expect(n, nil, 0, "accepted: voter 1", "accepted: broker 1")
	for listener, peer := range map[string]string{"controller": "voter 1", "broker": "broker 1"} {
		key := "listener.name." + listener + ".scram-sha-256.sasl.jaas.config"
		expect(n, []string{key + "=" + strings.ReplaceAll(n.Settings[key], "-secret", "-wrong")}, 1, "\n  "+peer, key)
		expect(n, []string{key + "=" + strings.ReplaceAll(n.Settings[key], `"`+cluster.NodeUser, `"`+cluster.AppUser)}, 1,
			map[string]string{"controller": "ClusterAction", "broker": "super.users on broker 1"}[listener])
	}
	expect(n, []string{"listener.security.protocol.map=CONTROLLER:PLAINTEXT,BROKER:SASL_SSL,CLIENT:SASL_SSL"}, 1,
		"the listener uses SASL_SSL")

	ports := proc.FreePorts(t, 2)
	listeners := fmt.Sprintf("listeners=BROKER://localhost:%d,CONTROLLER://localhost:%d", ports[0], ports[1])
	expect(n, []string{"process.roles=broker,controller", "node.id=3", "log.dirs=" + t.TempDir(), listeners,
		"advertised." + listeners, "tidemark.admin.listener=", fmt.Sprintf("controller.quorum.voters=%s,3@localhost:%d",
			n.Settings["controller.quorum.voters"], ports[1])}, 0, "accepted: voter 1", "accepted: broker 1")
}
