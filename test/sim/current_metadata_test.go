//go:build synctests

package sim

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

func TestConfigChangeSurvivesAStartOnAFullDisk(t *testing.T) {
	const minute, day = "60000", "86400000"
	change := func(from, to string, wantStart int64) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			n := c.Broker(1)
			c.CreateTopic(t, "t", map[string]string{"retention.ms": from}, []int32{n.ID})
			must.Succeed(t, c.Client(t).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			n.Kill(t)
			n.FillDisk(n.Dir() + "/t-0")
			n.Start(t)
			must.Succeed(t, cluster.RequestConfig(t.Context(), c, "t", "retention.ms", to))
			time.Sleep(time.Second)
			n.HealDisk()
			time.Sleep(90 * time.Second)
			must.Succeed(t, cluster.ContainsAll(n.Log(), "partition accepts writes again"))
			starts := must.Value(kadm.NewClient(c.Client(t)).ListStartOffsets(t.Context(), "t"))
			if got := starts["t"][0].Offset; got != wantStart {
				t.Errorf("the log starts at %d, want %d", got, wantStart)
			}
		}
	}
	runEach(t, frequentRetention, scenarios{"shorter": change(day, minute, 1), "longer": change(minute, day, 0)})
}

func TestPartitionMovesBackToItsDirectoryAtStartup(t *testing.T) {
	simulate(t, trial.Seed(t), cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		n := c.Broker(1)
		n.Settings["log.dirs"] += ",/second"
		c.Format(t)
		c.Launch(t)
		c.CreateTopic(t, "t", nil, []int32{1, 2, 3})
		c.FillTopic(t, "t", 10)
		n.Stop(t)
		n.Start(t)
		for range 3 {
			c.MoveLog(t, "t", n)
		}
		c.CompareReplicas(t, "t")
		c.Finish(t)
	})
}

func TestControllerFollowsDynamicConnectionLimits(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, c *cluster.Cluster) {
		admin := kadm.NewClient(c.Client(t))
		limit := []kadm.AlterConfig{{Name: "max.connections.per.ip", Value: new("20")}}
		must.Succeed(t, must.Value(admin.AlterBrokerConfigs(t.Context(), limit))[0].Err)
		time.Sleep(time.Second)
		accepted := 0
		for range 30 {
			conn := c.Dial(c.Controllers[0].ControllerAddr, time.Second)
			t.Cleanup(conn.Close)
			if _, err := conn.RequestPinned(t.Context(), kmsg.NewPtrApiVersionsRequest()); err == nil {
				accepted++
			}
		}
		if accepted == 0 || accepted > 20 {
			t.Errorf("the controller has accepted %d connections", accepted)
		}
	}
	t.Run("dedicated", func(t *testing.T) { run(t, cluster.Options{Brokers: cluster.AllGo}, test) })
	t.Run("combined", func(t *testing.T) { run(t, cluster.Options{Combined: cluster.AllGo}, test) })
}
