//go:build synctests

package sim

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
)

// A node that is given the address of one controller must depend neither on that one leading, nor on it staying up.
func TestOneBootstrapServer(t *testing.T) {
	t.Parallel()
	for _, dynamic := range []bool{false, true} {
		t.Run(fmt.Sprint("dynamic=", dynamic), func(t *testing.T) {
			runEach(t, cluster.Options{Combined: cluster.AllGo, Dynamic: dynamic, Secured: dynamic}, scenarios{
				"broker": func(t *testing.T, c *cluster.Cluster) {
					loseSeed(t, c, c.ActiveController(t), c.AddBroker(cluster.Go))
				},
				"controller": func(t *testing.T, c *cluster.Cluster) {
					follower, voters := c.Others(c.ActiveController(t))[0], c.QuorumSetting()
					n := c.AddCombined(cluster.Go)
					for _, voter := range c.Others(n) {
						maps.Copy(voter.Settings, voters)
					}
					loseSeed(t, c, follower, n)
				},
			})
		})
	}
}

func loseSeed(t *testing.T, c *cluster.Cluster, seed, n *cluster.Node) {
	n.Format(t)
	delete(n.Settings, "controller.quorum.voters")
	n.Settings["controller.quorum.bootstrap.servers"] = seed.VoterAddr
	n.Start(t)
	seed.Kill(t)
	time.Sleep(2 * c.SessionTimeout)
	c.CreateTopic(t, "without-the-seed", nil, []int32{n.ID})
	n.Kill(t)
	n.Start(t)
	c.CreateTopic(t, "after-a-restart", nil, []int32{n.ID})
	seed.Start(t)
}

func TestToolsSkipADeadBootstrapServer(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*cluster.Node, testing.TB){
		"killed": (*cluster.Node).Kill, "paused": (*cluster.Node).Pause,
	} {
		t.Run(name, func(t *testing.T) {
			run(t, cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
				dead, live := c.Broker(1), c.Broker(2)
				c.CreateTopic(t, "t", nil, []int32{3, 2})
				fail(dead, t)
				time.Sleep(2 * c.SessionTimeout)
				addresses := strings.NewReplacer("BROKERS", "--bootstrap-server "+dead.Addr+","+live.Addr,
					"CONTROLLERS", "--bootstrap-controller "+dead.ControllerAddr+","+live.ControllerAddr)
				for _, tool := range []struct{ command, want string }{
					{"kafka-console-producer BROKERS --topic t --sync", ""},
					{"kafka-console-consumer BROKERS --topic t --from-beginning --max-messages 1", "hello"},
					{"kafka-get-offsets BROKERS --topic t", "t:0:1"},
					{"kafka-topics BROKERS --describe", "Leader: 3"},
					{"kafka-configs BROKERS --describe --broker 3", "broker 3"},
					{"kafka-consumer-groups BROKERS --list", ""},
					{"kafka-log-dirs BROKERS --describe", "t-0"},
					{"kafka-reassign-partitions BROKERS --list", "No partition"},
					{"kafka-transactions BROKERS list", "TransactionalId"},
					{"kafka-features CONTROLLERS describe", "metadata.version"},
					{"kafka-metadata-quorum CONTROLLERS describe --status", "LeaderId"},
				} {
					args := strings.Fields(addresses.Replace(tool.command))
					if r := c.Tidemark(t, args[0], args[1:]...); r.Exit != 0 || !strings.Contains(r.Stdout, tool.want) {
						t.Errorf("%s: %+v", tool.command, r)
					}
				}
			})
		})
	}
}
