//go:build synctests

package sim

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
)

// unconfigured returns three nodes that have no config but ids, addresses and the given settings.
func unconfigured(settings map[string]string) cluster.Options {
	return cluster.Options{Combined: cluster.AllGo, Measured: true, Settings: settings}
}

func createWithFactor(t *testing.T, c *cluster.Cluster, topic string, partitions int32, factor int16) error {
	client := c.Client(t)
	defer client.Close()
	created, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, factor, nil, topic)
	if err != nil {
		return errors.Join(err, errors.New(created.ErrMessage))
	}
	c.WaitInSync(t, topic)
	return nil
}

// wantDefaults creates a topic, and checks its replication factor and the stored min.insync.replicas.
func wantDefaults(t *testing.T, c *cluster.Cluster, topic string, factor int, minISR string) {
	t.Helper()
	must.Succeed(t, createWithFactor(t, c, topic, 1, -1))
	stored, _ := c.ActiveController(t).StoredImage(t).Config(metadata.ClusterConfigs).Get("min.insync.replicas")
	if replicas := c.Partitions(t, topic)[0].Replicas; len(replicas) != factor || stored != minISR {
		t.Errorf("%s has the replicas %v and min.insync.replicas=%s, want %d and %s", topic, replicas, stored, factor, minISR)
	}
}

func TestLostDiskWithDefaults(t *testing.T) {
	runAndVerify(t, unconfigured(nil), func(t *testing.T, c *cluster.Cluster) {
		must.Succeed(t, createWithFactor(t, c, "t", 6, -1))
		counts := []int{100, 100, 100, 100, 100, 100}
		c.FillTopic(t, "t", counts...)
		lost := c.Broker(2)
		lost.Kill(t)
		lost.Wipe(t)
		lost.Start(t)
		c.CheckTopic(t, "t", counts...)
	})
}

func TestReplicationDefaults(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		settings map[string]string
		factor   int
		minISR   string
	}{
		"no config":            {nil, 3, "2"},
		"few offsets replicas": {map[string]string{"offsets.topic.replication.factor": "2"}, 1, "1"},
		"explicit factor":      {map[string]string{"default.replication.factor": "1"}, 1, "2"},
		"explicit minimum":     {map[string]string{"min.insync.replicas": "1"}, 3, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, unconfigured(want.settings), func(t *testing.T, c *cluster.Cluster) {
				wantDefaults(t, c, "t", want.factor, want.minISR)
			})
		})
	}
}

// The cluster is created with Kafka's defaults, and then restarts without them.
func TestDefaultsChangeNoExistingTopic(t *testing.T) {
	asKafka := map[string]string{"default.replication.factor": "1", "min.insync.replicas": "1"}
	runAndVerify(t, unconfigured(asKafka), func(t *testing.T, c *cluster.Cluster) {
		must.Succeed(t, createWithFactor(t, c, "old", 1, 2))
		for _, n := range c.Brokers {
			for key := range asKafka {
				delete(n.Settings, key)
			}
			n.RestartAs(t, cluster.Go)
		}
		wantDefaults(t, c, "new", 3, "1")
		follower := c.Broker(c.WaitInSync(t, "old")[0].Replicas[1])
		follower.Stop(t)
		c.FillTopic(t, "old", 1)
		follower.Start(t)
	})
}

// A dedicated controller does not know the brokers' offsets.topic.replication.factor, but it sees the topic.
func TestDefaultFactorFollowsTheOffsetsTopic(t *testing.T) {
	simulate(t, 1, cluster.Options{Brokers: cluster.AllGo[:1], Measured: true}, func(t *testing.T, c *cluster.Cluster) {
		c.Broker(1).Settings["offsets.topic.replication.factor"] = "1"
		c.Format(t)
		c.Launch(t)
		must.Value(c.Request(t.Context(), &kmsg.FindCoordinatorRequest{CoordinatorKey: "g", CoordinatorKeys: []string{"g"}}))
		c.WaitInSync(t, kafka.OffsetsTopic)
		wantDefaults(t, c, "t", 1, "2")
		c.FillTopic(t, "t", 1)
	})
}

func TestErrorsNameTheDefaults(t *testing.T) {
	t.Parallel()
	t.Run("two brokers", func(t *testing.T) {
		run(t, cluster.Options{Brokers: cluster.AllGo[:2], Measured: true}, func(t *testing.T, c *cluster.Cluster) {
			err := createWithFactor(t, c, "t", 1, -1)
			if !errors.Is(err, kerr.InvalidReplicationFactor) || !strings.Contains(err.Error(), "default.replication.factor") {
				t.Errorf("got %v", err)
			}
		})
	})
	t.Run("one of two replicas is down", func(t *testing.T) {
		run(t, unconfigured(nil), func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "one", nil, []int32{1})
			c.CreateTopic(t, "two", nil, []int32{1, 2})
			c.Broker(2).Stop(t)
			c.FillTopic(t, "one", 1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := c.Client(t, kgo.RecordRetries(1)).ProduceSync(ctx, &kgo.Record{Topic: "two"}).FirstErr()
			if !errors.Is(err, kerr.NotEnoughReplicas) {
				t.Errorf("got %v", err)
			}
		})
	})
}

func TestOnlyReplicaTakesWritesWhileItMoves(t *testing.T) {
	runAndVerify(t, unconfigured(nil), func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1})
		c.FillTopic(t, "t", 1)
		c.BlockReplication(c.Broker(2), c.Broker(1))
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("t", 0, []int32{2})
		must.Succeed(t, must.Value(kadm.NewClient(c.Client(t)).AlterPartitionAssignments(t.Context(), move)).Error())
		c.WaitFor(t, "t", "the move", func(p cluster.Partition) bool { return len(p.Replicas) == 2 })
		must.Succeed(t, c.Client(t, kgo.RecordRetries(1)).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		c.Heal()
		c.WaitFor(t, "t", "the new leader", func(p cluster.Partition) bool { return p.Leader == 2 })
		c.CheckTopic(t, "t", 2)
	})
}

func TestTopicOfASingleNodeIsRestoredWithTheDefaults(t *testing.T) {
	runAndVerify(t, unconfigured(nil), func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1})
		c.FillTopic(t, "t", 5)
		dir, server := t.TempDir(), "--bootstrap-server="+c.Broker(1).Addr
		for _, args := range [][]string{{"create", server, dir}, {"restore", server, "--topic=t", "--as=u", "--apply", dir}} {
			if r := c.Tidemark(t, "backup", args...); r.Exit != 0 || strings.Contains(r.Stdout, "min.insync.replicas") {
				t.Fatalf("%v: %+v", args, r)
			}
		}
		if replicas := c.Partitions(t, "u")[0].Replicas; len(replicas) != 3 {
			t.Errorf("the replicas are %v", replicas)
		}
		c.CheckTopic(t, "u", 5)
	})
}

// Two replicas lose unsynced records in a power loss, and are then told to sync. That must not make them look complete.
func TestFsyncSetDuringAnOutage(t *testing.T) {
	restart := func(o outage, nodes ...*cluster.Node) {
		for _, n := range nodes {
			n.Stop(o.t)
		}
		o.startStopped(nodes...)
	}
	runAndVerify(t, cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		o := lateReplica{id: 3, fail: (*cluster.Node).Kill}.begin(t, c)
		o.configure("flush.messages", "1")
		o.wantNoLeader()
		restart(o, c.Broker(1), c.Broker(2))
		o.wantNoLeader()
		o.wantRecords(20)
	})
}

func hasDeletedDirs(n *node.Node) bool {
	for _, e := range must.Value(n.FS.ReadDir(n.Dir())) {
		if dir, _ := layout.ParsePartitionDir(e.Name()); dir.State == layout.Deleted {
			return true
		}
	}
	return false
}

func TestMovedReplicasGoBeforeDeletedTopics(t *testing.T) {
	runAndVerify(t, unconfigured(nil), func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "t", nil, []int32{1})
		c.FillTopic(t, "t", 1)
		c.MoveReplicas(t, "t", []int32{2})
		c.DeleteTopic(t, "t")
		time.Sleep(2 * time.Minute)
		if moved, deleted := hasDeletedDirs(c.Broker(1).Node), hasDeletedDirs(c.Broker(2).Node); moved || !deleted {
			t.Errorf("the moved replica is kept: %t, the deleted topic is kept: %t", moved, deleted)
		}
	})
}
