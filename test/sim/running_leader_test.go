//go:build synctests

package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// blockBrokerPorts keeps the other nodes from reaching some brokers. Clients and controllers stay connected.
func blockBrokerPorts(c *cluster.Cluster, brokers ...*cluster.Node) {
	for _, from := range c.Brokers {
		c.BlockReplication(from, brokers...)
	}
}

// The nodes have no config but ids and addresses. The partition outlasts replica.lag.time.max.ms.
func TestOneWayPartitionWithDefaults(t *testing.T) {
	test := func(blocked int) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "t", nil, cluster.DefaultAssignment...)
			w := c.StartLeaderAcks(t, "t", 3)
			w.AwaitProgress(t)
			blockBrokerPorts(c, c.Brokers[:blocked]...)
			time.Sleep(time.Minute)
			w.AwaitProgress(t)
			c.Heal()
			w.CheckLeaderAcks(t)
		}
	}
	runEach(t, cluster.Options{Combined: cluster.AllGo, Measured: true},
		scenarios{"one port": test(1), "all ports": test(3)})
}

func TestUnreachableLeaderKeepsOnlyUnreplicatedPartitions(t *testing.T) {
	runAndVerify(t, healthOptions, func(t *testing.T, c *cluster.Cluster) {
		write := healthWriter(t, c, nil)
		c.CreateTopic(t, "t", map[string]string{"min.insync.replicas": "1"}, []int32{1, 2, 3})
		w := c.StartLeaderAcks(t, "t", 1)
		w.AwaitProgress(t)
		blockBrokerPorts(c, c.Broker(1))
		write(10 * time.Second)
		// As in Kafka, the followers leave the ISR, so that consumers get the records.
		c.WaitFor(t, "t", "an ISR of the leader", func(p cluster.Partition) bool { return slices.Equal(p.ISR, []int32{1}) })
		c.Heal()
		w.CheckLeaderAcks(t)
	})
}

// The write arrives before the suspicion, between the suspicion and the decision, or after the decision.
func TestFirstLeaderAckDuringAOneWayPartition(t *testing.T) {
	all := scenarios{}
	for delay := 1500 * time.Millisecond; delay < 8*time.Second; delay += 700 * time.Millisecond {
		all[fmt.Sprint("after ", delay)] = func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
			time.Sleep(time.Second)
			blockBrokerPorts(c, c.Broker(1))
			time.Sleep(delay)
			w := c.StartLeaderAcks(t, "t", 1)
			time.Sleep(20 * time.Second)
			c.Heal()
			w.CheckLeaderAcks(t)
		}
	}
	runEach(t, cluster.Options{Combined: cluster.AllGo}, all)
}

// The leader has a reason to give up the partition. In the second case, its successor cannot fetch for longer than a
// session lasts.
func TestLeaderWaitsForItsFollowers(t *testing.T) {
	all := scenarios{}
	for name, fault := range map[string]func(*cluster.Node){
		"hung disk": func(n *cluster.Node) { n.HangDisk() },
		"slow disk": func(n *cluster.Node) { n.SlowDisk(2 * time.Second) },
		"full disk": func(n *cluster.Node) { n.FillDisk() },
	} {
		for _, blocked := range []bool{false, true} {
			all[fmt.Sprint(name, " and blocked follower ", blocked)] = func(t *testing.T, c *cluster.Cluster) {
				c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
				w, leader := c.StartLeaderAcks(t, "t", 1), c.Broker(1)
				w.AwaitProgress(t)
				if blocked {
					c.BlockReplication(c.Broker(2), leader)
				}
				time.Sleep(1100 * time.Millisecond)
				fault(leader)
				defer leader.HealDisk()
				wantLeader := func(keeps bool) {
					time.Sleep(20 * time.Second)
					if p := c.Controllers[0].StoredImage(t).Topic("t").Partition(0); (p.Leader == leader.ID) != keeps {
						t.Errorf("the partition is %+v", p)
					}
				}
				wantLeader(blocked)
				c.Heal()
				wantLeader(blocked && name == "hung disk") // a hung disk does not deliver the missing records
				leader.HealDisk()
				w.CheckLeaderAcks(t)
			}
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, all)
}

// The followers cannot fetch past the corrupt batch, so a new leader would also lack the intact records after it.
func TestLeaderKeepsAcknowledgedRecordsBehindCorruption(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		w := newLeaderAcks(t, c, nil)
		c.BlockReplication(w.successor, w.leader)
		time.Sleep(time.Second) // its last fetch ends
		c.Broker(3).Stop(t)
		for range 5 {
			must.Succeed(t, w.send())
		}
		time.Sleep(10 * time.Second)
		zeroBatch(t, w.leader, "t", 2)
		c.EndFaults(t)
		time.Sleep(time.Minute)
		wantLeaderNow(t, c, w.leader.ID)
		acceptLoss(t, c, "t --offsets 2-2 --apply", 0, "were given up")
		wantAfterLoss(t, c, 5)
	})
}
