//go:build synctests

package sim

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/ledger"
)

const (
	leavingTopic = "leaving"
	leavingGroup = "leaving"
	// kafkasDelay is the default of broker.heartbeat.interval.ms.
	kafkasDelay = 2 * time.Second
	// pollInterval is the resolution of watchDeparture.
	pollInterval = 20 * time.Millisecond
)

// leadEverything makes a broker the leader of leavingTopic and the coordinator of all groups.
func leadEverything(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	c.AwaitVoters(t)
	c.CreateTopic(t, leavingTopic, nil, c.FirstBrokers())
	c.CreateTopic(t, kafka.OffsetsTopic, nil, c.FirstBrokers())
	moveLeaderships(t, c, n)
	c.FillTopic(t, leavingTopic, 1)
}

func moveLeaderships(t *testing.T, c *cluster.Cluster, to *cluster.Node) {
	c.MakeLeader(t, leavingTopic, to)
	c.MakeLeader(t, kafka.OffsetsTopic, to)
}

// watchDeparture follows a broker in the metadata of another one. The returned function waits until the broker is gone,
// and fails the test unless it stayed for kafkasDelay after its leaderships. listed is called repeatedly in that time.
func watchDeparture(t *testing.T, n, witness *cluster.Node, listed func()) (check func()) {
	var watching sync.WaitGroup
	var stayed time.Duration
	watching.Go(func() {
		for led := time.Now(); stayed < time.Minute; time.Sleep(pollInterval) {
			m, err := witness.Metadata(t.Context(), leavingTopic, kafka.OffsetsTopic)
			if err != nil {
				t.Error(err)
				return
			}
			if !slices.ContainsFunc(m.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == n.ID }) {
				return
			}
			if m.Topics[0].Partitions[0].Leader == n.ID || m.Topics[1].Partitions[0].Leader == n.ID {
				led = time.Now()
			}
			if stayed = time.Since(led); stayed > 2*pollInterval {
				listed()
			}
		}
	})
	return func() {
		watching.Wait()
		if stayed < kafkasDelay-2*pollInterval || stayed > kafkasDelay+time.Second {
			t.Errorf("%v stayed in the metadata for %v after its leaderships had moved", n, stayed)
		}
	}
}

// wantRedirects checks the errors with which a former leader and coordinator sends its clients elsewhere.
func wantRedirects(t *testing.T, n *cluster.Node, w *cluster.Workload) {
	heartbeat := kmsg.HeartbeatRequest{Group: leavingGroup, MemberID: "member"}
	response, err := heartbeat.RequestWith(t.Context(), n.Conn)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if !errors.Is(err, kerr.NotCoordinator) {
		t.Errorf("a group's heartbeat gets %v", err)
	}
	plain := ledger.Batch{ProducerID: -1, Epoch: -1, Sequence: -1}
	if _, err := w.Send(t.Context(), n.Conn, 0, -1, plain, "late"); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("a write gets %v", err)
	}
}

// stopAndWatch stops a broker after a function that may move its leaderships.
func stopAndWatch(t *testing.T, c *cluster.Cluster, n *cluster.Node, before func(witness *cluster.Node)) {
	leadEverything(t, c, n)
	witness, w := c.Broker(n.ID%3+1), c.NewWorkload(t, leavingTopic)
	check := watchDeparture(t, n, witness, func() { wantRedirects(t, n, w) })
	before(witness)
	n.Stop(t)
	check()
	wantFencings(t, c, 0)
	for _, warning := range []string{"has not confirmed the shutdown", "unhealthy"} {
		if strings.Contains(n.Log(), warning) {
			t.Errorf("%v has logged %q", n, warning)
		}
	}
}

func TestStoppingBrokerStaysListed(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]map[string]string{
		"defaults":         nil,
		"short heartbeats": {"broker.heartbeat.interval.ms": "100"},
		"long heartbeats":  {"broker.heartbeat.interval.ms": "8000"},
		"short session":    {"broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": "1000"},
	} {
		combined := cluster.Options{Combined: cluster.AllGo, Settings: settings}
		nothing := func(*cluster.Node) {}
		t.Run(name+"/active controller", func(t *testing.T) {
			run(t, combined, func(t *testing.T, c *cluster.Cluster) {
				stopAndWatch(t, c, c.ActiveController(t), nothing)
			})
		})
		t.Run(name+"/voter", func(t *testing.T) {
			run(t, combined, func(t *testing.T, c *cluster.Cluster) {
				stopAndWatch(t, c, c.Others(c.ActiveController(t))[0], nothing)
			})
		})
		t.Run(name+"/broker", func(t *testing.T) {
			run(t, cluster.Options{Brokers: cluster.AllGo, Settings: settings}, func(t *testing.T, c *cluster.Cluster) {
				stopAndWatch(t, c, c.Broker(1), nothing)
			})
		})
	}
}

func TestBrokerStaysListedIfItsLeadershipsMovedJustBeforeTheStop(t *testing.T) {
	run(t, cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		stopAndWatch(t, c, c.Broker(1), func(witness *cluster.Node) { moveLeaderships(t, c, witness) })
	})
}

func TestBrokerStaysListedWhileTheActiveControllerStops(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Controllers: 3}, func(t *testing.T, c *cluster.Cluster) {
		var stopping sync.WaitGroup
		defer stopping.Wait()
		stopAndWatch(t, c, c.Broker(1), func(*cluster.Node) {
			active := c.ActiveController(t)
			stopping.Go(func() { active.Stop(t) })
		})
	})
}

// The broker needs its only controller until the end of the delay.
func TestControllerWaitsForTheFencingDelay(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		leadEverything(t, c, c.Broker(1))
		wantStopWithin(t, kafkasDelay+time.Second, c.Broker(1), c.Controllers[0])
	})
}

func TestBrokerThatStepsAsideStaysListed(t *testing.T) {
	withFault := func(fault func(*cluster.Node)) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			n := c.Others(c.ActiveController(t))[0]
			leadEverything(t, c, n)
			check := watchDeparture(t, n, c.Broker(n.ID%3+1), func() {})
			fault(n)
			writes, cancel := context.WithCancel(t.Context())
			c.Client(t).Produce(writes, &kgo.Record{Topic: leavingTopic}, nil)
			check()
			cancel()
			n.HealDisk()
			c.WaitInSync(t, leavingTopic)
		}
	}
	runEach(t, healthOptions, scenarios{
		"hung disk": withFault(func(n *cluster.Node) { n.HangDisk() }),
		"slow disk": withFault(func(n *cluster.Node) { n.SlowDisk(6 * time.Second) }),
		"full disk": withFault(func(n *cluster.Node) { n.FillDisk() }),
	})
}

// wantStopWithin stops nodes at the same moment.
func wantStopWithin(t *testing.T, limit time.Duration, nodes ...*cluster.Node) {
	t.Helper()
	began := time.Now()
	var stopping sync.WaitGroup
	for _, n := range nodes {
		stopping.Go(func() { n.Stop(t) })
	}
	stopping.Wait()
	if took := time.Since(began); took > limit {
		t.Errorf("%v took %v to stop", nodes, took)
	}
}

func TestStopWithoutARemainingBrokerIsNotDelayed(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]cluster.Options{
		"combined":  {Combined: cluster.AllGo},
		"dedicated": {Brokers: cluster.AllGo, Controllers: 3},
	} {
		t.Run(name+"/together", func(t *testing.T) {
			run(t, o, func(t *testing.T, c *cluster.Cluster) {
				c.AwaitVoters(t)
				c.CreateTopic(t, leavingTopic, nil, cluster.DefaultAssignment...)
				// The active controller may wait a second for a successor that has stopped too.
				wantStopWithin(t, 1500*time.Millisecond, c.Nodes()...)
			})
		})
		t.Run(name+"/last", func(t *testing.T) {
			run(t, o, func(t *testing.T, c *cluster.Cluster) {
				leadEverything(t, c, c.Broker(1))
				c.Broker(1).Stop(t)
				c.Broker(2).Stop(t)
				time.Sleep(time.Second) // the last voter notices that it is alone
				wantStopWithin(t, time.Second, c.Broker(3))
			})
		})
	}
	t.Run("only node", func(t *testing.T) {
		run(t, cluster.Options{Combined: []cluster.Program{cluster.Go}}, func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, leavingTopic, nil, []int32{1})
			wantStopWithin(t, time.Second, c.Broker(1))
		})
	})
}
