//go:build synctests

package sim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// leaderAcks writes to topic "t" with acks=1.
type leaderAcks struct {
	*cluster.Cluster
	t                 *testing.T
	client            *kgo.Client
	leader, successor *cluster.Node
}

func newLeaderAcks(t *testing.T, c *cluster.Cluster, configs map[string]string) leaderAcks {
	id := int32(1)
	if len(c.Options.Combined) > 0 {
		c.AwaitVoters(t)
		id = c.ActiveController(t).ID
	}
	c.CreateTopic(t, "t", configs, []int32{id, id%3 + 1, (id+1)%3 + 1})
	w := leaderAcks{c, t, c.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(250*time.Millisecond)), c.Broker(id), c.Broker(id%3 + 1)}
	put(t, w.client, "first", "value")
	time.Sleep(3 * time.Second)
	return w
}

// during writes while a fault runs, and checks that each record has its acknowledged offset. It returns the longest
// simulated time that a write took, and the number of duplicates.
func (w leaderAcks) during(fault func()) (longest time.Duration, duplicates int) {
	acknowledged := map[string]int64{"first": 0}
	writing, stop := context.WithCancel(w.t.Context())
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; writing.Err() == nil; time.Sleep(30 * time.Millisecond) {
			r, began := &kgo.Record{Topic: "t", Key: fmt.Append(nil, len(acknowledged))}, time.Now()
			if w.client.ProduceSync(w.t.Context(), r).FirstErr() == nil {
				acknowledged[string(r.Key)] = r.Offset
			}
			longest = max(longest, time.Since(began))
		}
	})
	time.Sleep(time.Second)
	fault()
	time.Sleep(2 * time.Second)
	stop()
	writer.Wait()
	w.EndFaults(w.t)
	w.WaitInSync(w.t, "t")
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer cancel()
	for consumer := w.Client(w.t, kgo.ConsumeTopics("t")); ctx.Err() == nil; {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if acknowledged[string(r.Key)] == r.Offset {
				delete(acknowledged, string(r.Key))
			} else {
				duplicates++
			}
		})
	}
	if len(acknowledged) > 0 {
		w.t.Errorf("%d acknowledged records are lost", len(acknowledged))
	}
	return longest, duplicates
}

func TestBriefFaultsLoseNoLeaderAcks(t *testing.T) {
	t.Parallel()
	all := scenarios{}
	for name, fault := range map[string]func(leaderAcks) (end func()){
		"pause":       func(w leaderAcks) func() { w.leader.Pause(w.t); return func() { w.leader.Resume(w.t) } },
		"stall":       func(w leaderAcks) func() { w.leader.HangDisk(); return w.leader.HealDisk },
		"isolation":   func(w leaderAcks) func() { w.Isolate(w.leader); return w.Heal },
		"unreachable": func(w leaderAcks) func() { w.BlockIncoming(w.leader); return w.Heal },
		"shutdown":    func(w leaderAcks) func() { w.leader.Stop(w.t); return func() { w.leader.Start(w.t) } },
	} {
		for _, lag := range []time.Duration{0, 20 * time.Millisecond, 400 * time.Millisecond} {
			all[fmt.Sprint(name, " with a lag of ", lag)] = func(t *testing.T, c *cluster.Cluster) {
				w := newLeaderAcks(t, c, nil)
				w.successor.SlowDisk(lag, w.successor.Dir()+"/t-0")
				_, duplicates := w.during(func() {
					end := fault(w)
					w.successor.HealDisk()
					time.Sleep(8 * time.Second)
					end()
				})
				// A broker that steps aside closes its connections, so the producer repeats the request in flight.
				if duplicates > 1 || duplicates > 0 && name != "stall" && name != "unreachable" {
					t.Errorf("%d duplicates", duplicates)
				}
			}
		}
	}
	t.Run("broker", func(t *testing.T) { runEach(t, cluster.Options{Brokers: cluster.AllGo}, all) })
	t.Run("active controller", func(t *testing.T) { runEach(t, cluster.Options{Combined: cluster.AllGo}, all) })
}

func TestLeaderAcksWaitForAControllerThatFollows(t *testing.T) {
	run(t, cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		w := newLeaderAcks(t, c, nil)
		c.MakeLeader(t, "t", w.successor)
		longest, duplicates := w.during(func() {
			c.ActiveController(t).Pause(t)
			time.Sleep(8 * time.Second)
		})
		if t.Log("the longest write took", longest); longest > 4*time.Second || duplicates > 0 {
			t.Errorf("a write took %v; %d duplicates", longest, duplicates)
		}
	})
}

func TestLeaderAcks(t *testing.T) {
	wantNoStall := func(w leaderAcks, fault func()) {
		if longest, _ := w.during(func() { fault(); time.Sleep(12 * time.Second) }); longest > 200*time.Millisecond {
			w.t.Errorf("a write took %v", longest)
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"a paused follower": func(t *testing.T, c *cluster.Cluster) {
			wantNoStall(newLeaderAcks(t, c, nil), func() { c.Broker(2).Pause(t) })
		},
		"a follower that cannot fetch": func(t *testing.T, c *cluster.Cluster) {
			wantNoStall(newLeaderAcks(t, c, nil), func() { c.Block(c.Broker(2), c.Broker(1)) })
		},
		"a paused controller": func(t *testing.T, c *cluster.Cluster) {
			wantNoStall(newLeaderAcks(t, c, nil), func() { c.Controllers[0].Pause(t) })
		},
		"no controller with one replica": func(t *testing.T, c *cluster.Cluster) {
			w := newLeaderAcks(t, c, nil)
			c.MoveReplicas(t, "t", []int32{1})
			wantNoStall(w, func() { c.Controllers[0].Kill(t) })
		},
		"a changing number of replicas": func(t *testing.T, c *cluster.Cluster) {
			wantNoStall(newLeaderAcks(t, c, nil), func() {
				c.MoveReplicas(t, "t", []int32{1})
				c.MoveReplicas(t, "t", []int32{1, 2, 3})
			})
		},
		"no controller below min ISR": func(t *testing.T, c *cluster.Cluster) {
			w := newLeaderAcks(t, c, map[string]string{"min.insync.replicas": "3"})
			c.Broker(3).Stop(t)
			wantNoStall(w, func() { c.Controllers[0].Kill(t) })
		},
		"failover is fast again after a slow follower": func(t *testing.T, c *cluster.Cluster) {
			w := newLeaderAcks(t, c, nil)
			w.during(func() {
				w.successor.HangDisk()
				time.Sleep(300 * time.Millisecond)
				w.successor.HealDisk()
				time.Sleep(2 * time.Second)
				w.leader.Pause(t)
				time.Sleep(2700 * time.Millisecond)
				wantLeaderNow(t, c, 2)
				w.leader.Resume(t)
			})
		},
		"a long isolation keeps the truncated records": func(t *testing.T, c *cluster.Cluster) {
			w := newLeaderAcks(t, c, nil)
			for _, n := range c.Brokers[1:] {
				c.Block(n, w.leader)
			}
			for range 2 {
				must.Succeed(t, w.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			}
			c.Isolate(w.leader)
			time.Sleep(15 * time.Second)
			c.Heal()
			time.Sleep(15 * time.Second)
			if len(w.leader.PartitionFiles("t", 0, "cut-*")) == 0 {
				t.Error("the former leader has no cut-* file")
			}
		},
	})
}
