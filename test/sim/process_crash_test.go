//go:build synctests

package sim

import (
	"os"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// reboot gives a killed node a new boot, and keeps all its files.
func reboot(t *testing.T, n *cluster.Node) {
	disk := n.FS.(*vfs.Mem).CrashClone(scenario.NewRand(t), 0)
	disk.SetClock(time.Now)
	n.FS = disk
}

func rewriteInPlace(t *testing.T, n *cluster.Node, path string, change func([]byte) []byte) {
	content := change(must.Value(vfs.ReadFile(n.FS, path)))
	f := must.Value(n.FS.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0))
	defer f.Close()
	must.Value(f.WriteAt(content, 0))
}

type crashFunc func(t *testing.T, n *cluster.Node, segment string)

// rebootAlone reboots the only running replica, which must lead again after a wait.
func rebootAlone(wait time.Duration) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		n := c.Broker(1)
		c.CreateTopic(t, "t", nil, []int32{1, 2})
		fillBatches(t, c, 1)
		c.Broker(2).Stop(t)
		fillBatches(t, c, 1)
		n.Kill(t)
		reboot(t, n)
		n.Start(t)
		time.Sleep(wait)
		wantLeaderNow(t, c, 1)
		c.EndFaults(t)
		c.CheckTopic(t, "t", 200)
	}
}

func TestCrashBesideAStoppedBroker(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo}, rebootAlone(electionBound))
}

// The checkpointed high watermark does not cover the last records, so the leader cannot tell that they are gone.
func TestKilledLeaderLosesItsLastRecords(t *testing.T) {
	all := scenarios{}
	for name, lose := range map[string]crashFunc{
		"half a batch": func(t *testing.T, n *cluster.Node, segment string) {
			rewriteInPlace(t, n, segment, func(b []byte) []byte { return b[:len(b)/2] })
		},
		"log file": func(t *testing.T, n *cluster.Node, segment string) { must.Succeed(t, n.FS.Remove(segment)) },
		"segment": func(t *testing.T, n *cluster.Node, segment string) {
			must.Succeed(t, n.RemoveSegments([]string{segment}))
		},
	} {
		all[name] = func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "t", map[string]string{"segment.ms": "100", "flush.messages": "1", "min.insync.replicas": "2"},
				[]int32{1, 2})
			fillBatches(t, c, 3)
			time.Sleep(2 * time.Second)
			n := c.Broker(1)
			c.Broker(2).Kill(t)
			n.Kill(t)
			segments := n.SegmentFiles("t", 0)
			lose(t, n, segments[len(segments)-1])
			n.Start(t)
			time.Sleep(20 * time.Second)
			wantLeaderNow(t, c, -1)
			c.EndFaults(t)
			c.CheckTopic(t, "t", 300)
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo,
		Settings: map[string]string{"replica.high.watermark.checkpoint.interval.ms": "3600000"}}, all)
}

func TestKafkaElectionRule(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo,
		Settings: map[string]string{"tidemark.unclean.recovery.enable": "false"}},
		rebootAlone(2*time.Second))
}

func TestTwoOfThreeKilledNodesReturn(t *testing.T) {
	all := scenarios{}
	for _, minISR := range []string{"1", "2"} {
		all["min ISR "+minISR] = func(t *testing.T, c *cluster.Cluster) {
			c.AwaitVoters(t)
			c.CreateTopic(t, "t", map[string]string{"min.insync.replicas": minISR}, cluster.DefaultAssignment...)
			c.FillTopic(t, "t", 10, 10, 10)
			time.Sleep(time.Second)
			for _, n := range c.Brokers {
				n.Kill(t)
			}
			c.Broker(1).Launch(t)
			c.Broker(2).Start(t)
			c.Broker(1).AwaitReady(t)
			c.WaitFor(t, "t", "no leader", func(p cluster.Partition) bool { return p.Leader < 0 })
			time.Sleep(electionBound)
			outage{c, t}.runLastElection(c.ActiveController(t).Log())
			c.WaitFor(t, "t", "a leader", func(p cluster.Partition) bool { return p.Leader >= 0 && len(p.ISR) == 2 })
			c.EndFaults(t)
			c.CheckTopic(t, "t", 10, 10, 10)
		}
	}
	runEach(t, cluster.Options{Combined: cluster.AllGo}, all)
}
