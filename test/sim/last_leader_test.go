//go:build synctests

package sim

import (
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// aloneInISR is a cluster whose broker 3 is the only member of the ISR, so its records with acks=1 have no other copy.
type aloneInISR struct{ leaderAcks }

// newAloneInISR stops the followers one by one, so that the last of them enters the ELR.
func newAloneInISR(t *testing.T, c *cluster.Cluster, followers ...int32) aloneInISR {
	c.AwaitVoters(t)
	c.CreateTopic(t, "t", nil, append([]int32{3}, followers...))
	c.FillTopic(t, "t", 10)
	c.WaitInSync(t, "t")
	for _, id := range followers {
		c.Broker(id).Stop(t)
	}
	return aloneInISR{leaderAcks{Cluster: c, t: t, leader: c.Broker(3), successor: c.Broker(followers[len(followers)-1]),
		client: c.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())}}
}

func (a aloneInISR) write(records int) {
	for range records {
		must.Succeed(a.t, a.send())
	}
}

// wantEnd checks the end of the log once all replicas are in sync, and that no alert reports an unclean election.
func (a aloneInISR) wantEnd(want int64) {
	a.t.Helper()
	a.EndFaults(a.t)
	a.WaitInSync(a.t, "t")
	next := must.Value(a.client.ProduceSync(a.t.Context(), &kgo.Record{Topic: "t"}).First())
	if next.Offset != want {
		a.t.Errorf("the log ends at offset %d, want %d", next.Offset, want)
	}
	a.CompareReplicas(a.t, "t")
	for _, metric := range []string{"recoveries", "elections"} {
		a.ActiveController(a.t).AwaitPage(a.t, "/metrics", http.StatusOK, "tidemark_controller_unclean_"+metric+"_total 0")
	}
}

// returnsFirst starts the last leader long before the member of the ELR.
func returnsFirst(a aloneInISR) {
	a.leader.Launch(a.t)
	time.Sleep(20 * time.Second)
	a.successor.Start(a.t)
	a.leader.AwaitReady(a.t)
}

// returnsSecondAfter starts the last leader shortly after the member of the ELR.
func returnsSecondAfter(outage time.Duration) func(aloneInISR) {
	return func(a aloneInISR) {
		time.Sleep(outage)
		a.successor.Launch(a.t)
		time.Sleep(2 * time.Second)
		a.leader.Start(a.t)
		a.successor.AwaitReady(a.t)
	}
}

func TestLastLeaderKeepsItsRecords(t *testing.T) {
	t.Parallel()
	all := scenarios{}
	for replicas, followers := range map[string][]int32{"two replicas": {2}, "three replicas": {1, 2}} {
		for failure, end := range map[string]func(*cluster.Node, testing.TB){
			"stopped": (*cluster.Node).Stop,
			"killed":  (*cluster.Node).Kill,
		} {
			for order, restart := range map[string]func(aloneInISR){
				"returns first":                     returnsFirst,
				"returns second":                    returnsSecondAfter(15 * time.Second),
				"returns second within its session": returnsSecondAfter(0),
			} {
				all[replicas+"/"+failure+"/"+order] = func(t *testing.T, c *cluster.Cluster) {
					a := newAloneInISR(t, c, followers...)
					a.write(100)
					end(a.leader, t)
					restart(a)
					a.wantEnd(110)
				}
			}
		}
	}
	t.Run("brokers", func(t *testing.T) { runEach(t, cluster.Options{Brokers: cluster.AllGo, Measured: true}, all) })
	t.Run("combined", func(t *testing.T) { runEach(t, unconfigured(nil), all) })
}

func TestEligibleReplicaReplacesTheLastLeader(t *testing.T) {
	runEach(t, cluster.Options{Brokers: cluster.AllGo, Measured: true}, scenarios{
		"it stays away": func(t *testing.T, c *cluster.Cluster) {
			a := newAloneInISR(t, c, 1, 2)
			a.leader.Stop(t)
			a.successor.Start(t)
			time.Sleep(electionBound)
			wantLeaderNow(t, c, a.successor.ID)
			a.wantEnd(10)
		},
		"it has lost committed records": func(t *testing.T, c *cluster.Cluster) {
			a := newAloneInISR(t, c, 1, 2)
			restore := a.leader.BackUp(t, a.leader.Dir()+"/t-0")
			a.successor.Start(t)
			c.FillTopic(t, "t", 10)
			a.successor.Stop(t)
			a.leader.Kill(t)
			restore()
			a.leader.Start(t)
			a.successor.Start(t)
			time.Sleep(time.Second)
			wantLeaderNow(t, c, a.successor.ID)
			a.wantEnd(20)
		},
		"min.insync.replicas changes during the wait": func(t *testing.T, c *cluster.Cluster) {
			a := newAloneInISR(t, c, 1, 2)
			a.leader.Stop(t)
			a.successor.Start(t)
			must.Succeed(t, cluster.RequestConfig(t.Context(), a.successor.Conn, "t", "min.insync.replicas", "1"))
			time.Sleep(time.Second)
			wantLeaderNow(t, c, a.successor.ID)
			a.wantEnd(10)
		},
		"it has a new disk": func(t *testing.T, c *cluster.Cluster) {
			a := newAloneInISR(t, c, 1, 2)
			a.leader.Kill(t)
			a.leader.Wipe(t)
			a.leader.Start(t)
			a.successor.Start(t)
			time.Sleep(time.Second)
			wantLeaderNow(t, c, a.successor.ID)
			a.wantEnd(10)
		},
	})
}

// The copy ends in a later leader epoch, but its tail was replaced by records that were then committed.
func TestLastLeaderRestoredWithADivergentTail(t *testing.T) {
	options := cluster.Options{Brokers: cluster.AllGo, Measured: true, Proxied: true}
	runAndVerify(t, options, func(t *testing.T, c *cluster.Cluster) {
		a := newAloneInISR(t, c, 2)
		a.successor.Start(t)
		c.WaitInSync(t, "t")
		c.MakeLeader(t, "t", a.successor)
		c.BlockReplication(a.leader, a.successor)
		c.BlockReplication(a.successor, a.leader)
		time.Sleep(time.Second)
		for range 5 {
			must.Succeed(t, a.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
		c.MakeLeader(t, "t", a.leader)
		time.Sleep(300 * time.Millisecond)
		a.write(2)
		restore := a.leader.BackUp(t, a.leader.Dir()+"/t-0")
		c.MakeLeader(t, "t", a.successor)
		time.Sleep(300 * time.Millisecond)
		c.Heal()
		time.Sleep(3 * time.Second)
		c.MakeLeader(t, "t", a.leader)
		time.Sleep(time.Second)
		a.successor.Stop(t)
		a.leader.Kill(t)
		restore()
		returnsFirst(a)
		a.wantEnd(15)
	})
}
