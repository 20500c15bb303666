//go:build synctests

package sim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
)

const (
	outageTopic     = "orders"
	recoveryTimeout = "tidemark.unclean.recovery.timeout.ms"
	electionBound   = 7 * time.Second // the default timeout, and two rounds of requests
)

// outage is a cluster whose brokers 1 to 3 replicate one partition, and then fail together.
type outage struct {
	*cluster.Cluster
	t *testing.T
}

func newOutage(t *testing.T, c *cluster.Cluster, configs ...string) outage {
	all := map[string]string{"min.insync.replicas": "2"}
	for pair := range slices.Chunk(configs, 2) {
		all[pair[0]] = pair[1]
	}
	c.AwaitVoters(t)
	c.CreateTopic(t, outageTopic, all, []int32{3, 2, 1})
	c.WaitInSync(t, outageTopic)
	return outage{c, t}
}

func (o outage) write(records int) {
	o.FillTopic(o.t, outageTopic, records)
	o.WaitInSync(o.t, outageTopic)
}

func (o outage) configure(key, value string) {
	cluster.Retry(o.t, key, func(ctx context.Context) error {
		return cluster.RequestConfig(ctx, o.Cluster, outageTopic, key, value)
	})
	time.Sleep(time.Second)
}

// snapshot copies the partition directory of a running broker.
func (o outage) snapshot(id int32) (restore func()) {
	return o.Broker(id).BackUp(o.t, o.Broker(id).Dir()+"/"+outageTopic+"-0")
}

// killAll is a power loss that happens to lose no write.
func (o outage) killAll() {
	for _, n := range o.Nodes() {
		o.Isolate(n)
	}
	for _, n := range o.Nodes() {
		n.Kill(o.t)
		reboot(o.t, n)
	}
	o.Heal()
}

// startWithout starts all nodes but one, whose packets are dropped.
func (o outage) startWithout(id int32) {
	o.Isolate(o.Broker(id))
	o.startStopped(slices.DeleteFunc(o.Nodes(), func(n *cluster.Node) bool { return n.ID == id })...)
}

func (o outage) startStopped(nodes ...*cluster.Node) {
	for _, n := range nodes {
		n.Launch(o.t)
	}
	for _, n := range nodes {
		n.AwaitReady(o.t)
	}
}

func (o outage) wantNoLeader() {
	o.t.Helper()
	time.Sleep(20 * time.Second)
	if p := o.Partitions(o.t, outageTopic)[0]; p.Leader >= 0 {
		o.t.Fatalf("broker %d leads, although another may have more records", p.Leader)
	}
}

func (o outage) awaitLeader(among ...int32) {
	o.t.Helper()
	o.WaitFor(o.t, outageTopic, fmt.Sprint("a leader among ", among), func(p cluster.Partition) bool {
		return slices.Contains(among, p.Leader) && len(p.ISR) > 1
	})
}

// wantRecords starts the remaining nodes, and checks every replica.
func (o outage) wantRecords(count int) {
	o.t.Helper()
	o.EndFaults(o.t)
	o.CheckTopic(o.t, outageTopic, count)
}

// loseTails crashes all nodes, so that the given brokers keep 10, 20 and 30 records.
func (o outage) loseTails(shortest, middle int32) {
	o.write(10)
	first := o.snapshot(shortest)
	o.write(10)
	second := o.snapshot(middle)
	o.write(10)
	o.killAll()
	first()
	second()
}

// outageOptions keep the checkpointed high watermarks at 0.
func outageOptions() cluster.Options {
	return cluster.Options{Combined: cluster.AllGo,
		Settings: map[string]string{"replica.high.watermark.checkpoint.interval.ms": "3600000"}}
}

func TestUncleanRecoveryElectsTheLongestLog(t *testing.T) {
	t.Parallel()
	for name, release := range map[string]string{"with ELR": "", "without ELR": "3.9-IV0"} {
		options, all := outageOptions(), scenarios{}
		options.Release, options.Settings[recoveryTimeout] = release, "60000"
		for _, last := range []int32{1, 3} {
			all[fmt.Sprintf("broker %d returns last", last)] = func(t *testing.T, c *cluster.Cluster) {
				o := newOutage(t, c)
				o.loseTails(3, 2)
				o.startWithout(last)
				o.wantNoLeader()
				o.wantRecords(30)
			}
		}
		t.Run(name, func(t *testing.T) { runEach(t, options, all) })
	}
}

func TestUncleanRecovery(t *testing.T) {
	runEach(t, outageOptions(), scenarios{
		"two synced replicas suffice": func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c, "flush.messages", "1")
			o.write(20)
			restore := c.Broker(3).BackUp(t, c.Broker(3).Dir())
			o.write(80)
			for _, n := range c.Nodes() {
				n.PowerOff(t, scenario.NewRand(t))
			}
			o.startWithout(3)
			o.awaitLeader(1, 2)
			c.ActiveController(t).AwaitPage(t, "/metrics", http.StatusOK, "tidemark_controller_unclean_recoveries_total 1")
			restore()
			o.wantRecords(100)
		},
		"an old snapshot responds": func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c)
			o.write(20)
			o.configure("flush.messages", "1")
			restore := o.snapshot(2)
			o.write(80)
			o.killAll()
			restore()
			o.startWithout(3)
			o.awaitLeader(1)
			o.wantRecords(100)
		},
		"the last leader returns from a volume snapshot": func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c, "flush.messages", "1")
			o.write(20)
			restore := c.Broker(3).BackUp(t, c.Broker(3).Dir())
			o.write(80)
			o.killAll()
			restore()
			o.startWithout(1)
			o.awaitLeader(2)
			o.wantRecords(100)
		},
		"unclean elections are enabled": func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c, "unclean.leader.election.enable", "true")
			o.loseTails(2, 1)
			o.startWithout(3)
			o.awaitLeader(1)
			o.wantRecords(20)
		},
	})
}

func TestUncleanRecoveryWithALongTimeout(t *testing.T) {
	options := outageOptions()
	options.Settings[recoveryTimeout] = "3600000"
	runEach(t, options, scenarios{
		"a new disk returns last": func(t *testing.T, c *cluster.Cluster) {
			o := newOutage(t, c)
			o.loseTails(3, 2)
			c.Broker(3).Wipe(t)
			o.startWithout(3)
			o.wantNoLeader()
			o.wantRecords(30)
		},
		"following the advice": followRecoveryAdvice,
	})
}

func followRecoveryAdvice(t *testing.T, c *cluster.Cluster) {
	o := newOutage(t, c)
	o.loseTails(2, 1)
	c.Broker(1).Settings["tidemark.admin.listener"] = localAdminAddr
	o.startWithout(3)
	o.wantNoLeader()
	report := why(t, c.Broker(1))
	must.Succeed(t, cluster.ContainsAll(report, "broker 1 ends at offset 20", "broker 2 ends at offset 10",
		"broker 3 has not reported", "an eligible leader replica is unavailable"))
	o.runLastElection(report)
	o.awaitLeader(1)
	o.wantRecords(20)
	if len(c.Broker(3).PartitionFiles(outageTopic, 0, "cut-*")) == 0 {
		t.Error("broker 3 has not kept the records that it truncated")
	}
}

// The brokers register with one controller, and another one completes the recovery after a second crash.
func TestUncleanRecoveryWithSecuredControllers(t *testing.T) {
	options := cluster.Options{Controllers: 3, Brokers: cluster.AllGo, Secured: true,
		Settings: map[string]string{"log.flush.interval.messages": "1"}}
	runAndVerify(t, options, func(t *testing.T, c *cluster.Cluster) {
		o := newOutage(t, c)
		o.write(30)
		for _, n := range c.Brokers {
			n.PowerOff(t, scenario.NewRand(t))
			time.Sleep(15 * time.Second) // outlasts the session, so broker 3 becomes the last leader
		}
		for _, n := range c.Brokers[:2] {
			n.Start(t)
			o.wantNoLeader()
			n.PowerOff(t, scenario.NewRand(t))
		}
		c.ActiveController(t).Kill(t)
		c.Broker(1).Start(t)
		c.Broker(2).Start(t)
		o.awaitLeader(1, 2)
		o.wantRecords(30)
	})
}
