//go:build synctests

package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

func TestSilentNode(t *testing.T) {
	runEach(t, cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go}}, scenarios{
		"active controller": func(t *testing.T, c *cluster.Cluster) { wantFastFailover(t, c, c.ActiveController(t)) },
		"voter": func(t *testing.T, c *cluster.Cluster) {
			wantFastFailover(t, c, c.Others(c.ActiveController(t))[0])
		},
		"broker": func(t *testing.T, c *cluster.Cluster) { wantFastFailover(t, c, c.Broker(4)) },
		"configured heartbeats": func(t *testing.T, c *cluster.Cluster) {
			n := c.Broker(4)
			n.Stop(t)
			n.Settings["broker.heartbeat.interval.ms"] = "4000"
			n.Start(t)
			time.Sleep(20 * time.Second)
			wantFencings(t, c, 0)
		},
	})
}

// Two of the four brokers give up their short sessions. If the controller fenced the other two before it is replaced,
// its own broker would remain as the only in-sync replica.
func TestUnreachableActiveControllerDuringWritesWithLeaderAcks(t *testing.T) {
	run(t, cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go}},
		func(t *testing.T, c *cluster.Cluster) {
			c.AwaitVoters(t)
			active := c.ActiveController(t)
			others := c.Others(active)
			c.CreateTopic(t, "acks-1", nil, []int32{active.ID, others[0].ID}, []int32{others[0].ID, active.ID})
			c.CreateTopic(t, "acks-all", map[string]string{"min.insync.replicas": "2"}, []int32{active.ID, others[1].ID, 4})
			client := c.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
				kgo.RecordPartitioner(kgo.ManualPartitioner()))
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "acks-1"},
				&kgo.Record{Topic: "acks-1", Partition: 1}).FirstErr())
			time.Sleep(3 * time.Second)
			c.BlockIncoming(active)
			time.Sleep(10 * time.Second)
			metadata := must.Value(others[0].Metadata(t.Context(), "acks-all"))
			if p := metadata.Topics[0].Partitions[0]; p.Leader != others[1].ID {
				t.Errorf("got %+v, want the leader %d", p, others[1].ID)
			}
			c.Heal()
		})
}

func wantFastFailover(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	const topic = "silent"
	replicas := []int32{n.ID}
	for _, other := range c.Brokers {
		if other != n {
			replicas = append(replicas, other.ID)
		}
	}
	c.AwaitVoters(t)
	c.CreateTopic(t, topic, nil, replicas)
	c.FillTopic(t, topic, 1)
	c.WaitInSync(t, topic)
	n.Pause(t)
	paused := time.Now()
	time.Sleep(2700 * time.Millisecond)
	must.Succeed(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
	if took := time.Since(paused); took > 3*time.Second {
		t.Errorf("writes resumed after %v", took)
	}
	n.Resume(t)
	c.WaitInSync(t, topic)
	time.Sleep(c.SessionTimeout)
	wantFencings(t, c, 1)
}

func wantFencings(t *testing.T, c *cluster.Cluster, want int) {
	t.Helper()
	got := 0
	for _, n := range c.Controllers {
		got += strings.Count(n.History(), "its heartbeats have stopped")
	}
	if got != want {
		t.Errorf("%d sessions have expired, want %d", got, want)
	}
}
