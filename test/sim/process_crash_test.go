//go:build synctests

package sim

import (
	"bytes"
	"encoding/binary"
	"os"
	"testing"
	"time"

	"tidemark/internal/storage/layout"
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

// crashAlone lets the only running replica crash, and checks who leads two seconds after its restart.
func crashAlone(leader int32, crash crashFunc) scenarioFunc {
	return func(t *testing.T, c *cluster.Cluster) {
		n := c.Broker(1)
		c.CreateTopic(t, "t", map[string]string{"segment.ms": "100"}, []int32{1, 2})
		fillBatches(t, c, 1)
		c.Broker(2).Stop(t)
		fillBatches(t, c, 1)
		time.Sleep(10 * time.Second)
		segments := n.SegmentFiles("t", 0)
		crash(t, n, segments[len(segments)-1])
		n.Start(t)
		if time.Sleep(2 * time.Second); leader < 0 {
			time.Sleep(10 * time.Second)
		}
		wantLeaderNow(t, c, leader)
		if c.EndFaults(t); leader >= 0 {
			c.CheckTopic(t, "t", 200)
		}
	}
}

func afterKill(change crashFunc) crashFunc {
	return func(t *testing.T, n *cluster.Node, segment string) {
		n.Kill(t)
		change(t, n, segment)
	}
}

func TestCrashBesideAStoppedBroker(t *testing.T) {
	all := scenarios{
		"kill": crashAlone(1, func(t *testing.T, n *cluster.Node, _ string) { n.Kill(t) }),
		"kill during a write": crashAlone(1, afterKill(func(t *testing.T, n *cluster.Node, segment string) {
			rewriteInPlace(t, n, segment, func(b []byte) []byte {
				header := bytes.Clone(b[:65])
				binary.BigEndian.PutUint32(header[8:], 1<<16) // the length of the batch
				b = append(b, header...)
				return append(b, bytes.Repeat([]byte{1}, 4096-len(b)%4096)...)
			})
		})),
		"two kills": crashAlone(1, afterKill(func(t *testing.T, n *cluster.Node, _ string) {
			n.Start(t)
			n.Kill(t)
		})),
		"kill after a move": func(t *testing.T, c *cluster.Cluster) {
			n := c.Broker(1)
			n.Stop(t)
			n.Settings["log.dirs"] += ",/second"
			n.Wipe(t)
			n.Start(t)
			crashAlone(1, func(t *testing.T, n *cluster.Node, _ string) {
				c.MoveLog(t, "t", n)
				time.Sleep(time.Second)
				n.Kill(t)
			})(t, c)
		},
		"failed sync": crashAlone(-1, func(t *testing.T, n *cluster.Node, _ string) {
			n.FailSyncs()
			time.Sleep(10 * time.Second)
			n.Kill(t)
			n.HealDisk()
		}),
	}
	for name, change := range map[string]crashFunc{
		"reboot": func(t *testing.T, n *cluster.Node, _ string) { reboot(t, n) },
		"kill after a reboot": func(t *testing.T, n *cluster.Node, _ string) {
			reboot(t, n)
			n.Start(t)
			time.Sleep(time.Second)
			n.Kill(t)
		},
		"restored directory": func(t *testing.T, n *cluster.Node, _ string) { n.BackUp(t, n.Dir())() },
		"restored partition": func(t *testing.T, n *cluster.Node, _ string) { n.BackUp(t, n.Dir()+"/t-0")() },
		"restored segment": func(t *testing.T, n *cluster.Node, segment string) {
			must.Succeed(t, n.FS.Chtimes(segment, time.Now().Add(-time.Second)))
		},
		"overwritten directory": func(t *testing.T, n *cluster.Node, _ string) {
			rewriteInPlace(t, n, n.Dir()+"/meta.properties", bytes.Clone)
		},
		"shortened segment": func(t *testing.T, n *cluster.Node, segment string) {
			rewriteInPlace(t, n, segment, func([]byte) []byte { return nil })
		},
		"removed segment": func(t *testing.T, n *cluster.Node, segment string) { must.Succeed(t, n.FS.Remove(segment)) },
		"unnoticed write error": func(t *testing.T, n *cluster.Node, segment string) {
			rewriteInPlace(t, n, segment, func(b []byte) []byte { return append(b, make([]byte, 4096)...) })
		},
		"another program has run": func(t *testing.T, n *cluster.Node, _ string) {
			restore := n.BackUp(t, n.Dir()+"/"+layout.SyncedReplicasFile)
			n.Start(t)
			n.Kill(t)
			restore()
		},
	} {
		all[name] = crashAlone(-1, afterKill(change))
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, all)
}

// The checkpointed high watermark does not cover the last records, so only the files can show that they are gone.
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

func TestKilledLeaderWithAPreallocatedSegmentStillCountsAsSynced(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", map[string]string{"preallocate": "true", "segment.bytes": "1048576", "segment.ms": "100",
			"flush.messages": "1", "min.insync.replicas": "2"}, []int32{1, 2})
		fillBatches(t, c, 3)
		time.Sleep(2 * time.Second)
		c.Broker(2).Kill(t)
		c.Broker(1).Kill(t)
		c.Broker(1).Start(t)
		time.Sleep(20 * time.Second)
		wantLeaderNow(t, c, 1)
		c.EndFaults(t)
		c.CheckTopic(t, "t", 300)
	})
}

func TestKafkaElectionRule(t *testing.T) {
	runAndVerify(t, cluster.Options{Brokers: cluster.AllGo,
		Settings: map[string]string{"tidemark.unclean.recovery.enable": "false"}},
		crashAlone(1, afterKill(func(t *testing.T, n *cluster.Node, _ string) { reboot(t, n) })))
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
			c.WaitFor(t, "t", "a leader", func(p cluster.Partition) bool { return p.Leader >= 0 && len(p.ISR) == 2 })
			c.EndFaults(t)
			c.CheckTopic(t, "t", 10, 10, 10)
		}
	}
	runEach(t, cluster.Options{Combined: cluster.AllGo}, all)
}
