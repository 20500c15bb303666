//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/office"
	"tidemark/test/harness/proc"
)

// The tests in the files quorum_* run several controllers, and no JVM.

// electionTimeout is the default of controller.quorum.fetch.timeout.ms.
const electionTimeout = 2 * time.Second

// startCombined starts three nodes with both roles. They take snapshots often, so a node that returns may need one.
func startCombined(t *testing.T, dynamic bool) *Cluster {
	return Start(t, Options{Combined: AllGo, Dynamic: dynamic, Tiered: true, Settings: map[string]string{
		"min.insync.replicas": "2", "metadata.log.max.record.bytes.between.snapshots": "20000"}})
}

// inBothQuorums runs a test with static voters and with dynamic ones.
func inBothQuorums(t *testing.T, test func(t *testing.T, c *Cluster, number int)) {
	t.Parallel()
	for i, name := range []string{"static", "dynamic"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCombined(t, name == "dynamic")
			test(t, c, i)
			c.Finish(t)
		})
	}
}

func TestLedgerOfCombinedNodes(t *testing.T) {
	inBothQuorums(t, func(_ *testing.T, c *Cluster, part int) { c.Run("ledger", ledgerScenario(part)) })
}

func TestCombinedNodes(t *testing.T) {
	inBothQuorums(t, func(_ *testing.T, c *Cluster, _ int) {
		c.Run("rolling", rollingScenario)
		c.Run("deposed", deposedScenario)
		c.Run("empty disk", emptyDiskScenario)
		c.Run("old copy", oldCopyScenario)
		c.Run("far behind", farBehindScenario)
	})
}

func TestFiveControllers(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{Controllers: 5, Controller: Go, Brokers: AllGo})
	c.Run("majority", majorityScenario)
	c.Run("handover", frozenSuccessorScenario)
	c.Finish(t)
}

// deposedScenario asks a leader that cannot know whether it still leads for answers that need no record.
func deposedScenario(t *testing.T, c *Cluster) {
	const topic = "deposed"
	c.CreateTopic(t, topic, nil, c.firstBrokers())
	leader, q := c.Quorum(t)
	broker := leader.storedImage(t).Broker(c.Others(leader)[0].ID)
	for _, n := range c.Others(leader) {
		n.Freeze(t)
	}
	questions := []func(context.Context, kmsg.Requestor) (int16, error){
		func(ctx context.Context, to kmsg.Requestor) (int16, error) {
			req := kmsg.BrokerHeartbeatRequest{BrokerID: broker.ID, BrokerEpoch: broker.Epoch,
				CurrentMetadataOffset: q.HighWatermark - 1}
			resp, err := req.RequestWith(ctx, to)
			if err != nil {
				return 0, err
			}
			return resp.ErrorCode, nil
		},
		func(ctx context.Context, to kmsg.Requestor) (int16, error) {
			return createOnController(ctx, to, topic, 1)
		},
	}
	var asking sync.WaitGroup
	for i, ask := range questions { // at once, because the leader soon steps down
		asking.Go(func() {
			conn := c.security.dialer().To(leader.ControllerAddr, proc.Patience)
			defer conn.Close()
			if code, err := ask(t.Context(), conn); err != nil || code != kerr.NotController.Code {
				t.Errorf("question %d got %v, %v; want NOT_CONTROLLER", i, kerr.ErrorForCode(code), err)
			}
		})
	}
	if _, err := leader.describeQuorum(t.Context()); err == nil {
		t.Errorf("%v says that it leads", leader)
	}
	asking.Wait()
	c.restore(t)
	c.CreateTopic(t, "after-"+topic, nil, c.firstBrokers())
	c.JudgeQuorum(t)
}

// createOnController asks once for a topic whose partitions have one replica, and returns the error code.
func createOnController(ctx context.Context, to kmsg.Requestor, topic string, partitions int32) (int16, error) {
	req := kmsg.CreateTopicsRequest{TimeoutMillis: int32(proc.Patience.Milliseconds()),
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: partitions, ReplicationFactor: 1}}}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return 0, err
	}
	return resp.Topics[0].ErrorCode, nil
}

// majorityScenario kills the active one of five controllers three times. Four and three go on, and two do not.
func majorityScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "majority")
	w.ChangeMetadata()
	for range 2 {
		c.ActiveController(t).Kill(t)
		w.Progress(t)
	}
	c.ActiveController(t).Kill(t)
	c.wantNoActiveController(t)
	c.restore(t)
	w.Judge(t)
	plantQuorumFaults(t, w)
}

// wantNoActiveController watches the controllers for the time of several elections.
func (c *Cluster) wantNoActiveController(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(3 * electionTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if n, q, err := c.findActive(t.Context()); err == nil {
			t.Fatalf("%v is active in epoch %d", n, q.LeaderEpoch)
		}
	}
}

// frozenSuccessorScenario stops the active controller of a quiet cluster just after its successor was frozen. A change
// that arrives during that handover is dropped, so its repetition must not find it in the leader's image.
func frozenSuccessorScenario(t *testing.T, c *Cluster) {
	for round := range roundCount(t) {
		topic := fmt.Sprint("handover-", round)
		c.AwaitVoters(t)
		leader := c.ActiveController(t)
		c.Others(leader)[0].Freeze(t) // of equal logs, the lowest id succeeds
		acknowledged := make(chan bool, 1)
		go func() {
			time.Sleep(office.StopTogether + 200*time.Millisecond)
			for ; ; time.Sleep(50 * time.Millisecond) {
				code, err := createOnController(t.Context(), leader.ControllerConn, topic, 1)
				if err != nil || errorExcept(code, kerr.TopicAlreadyExists) == nil {
					acknowledged <- err == nil
					return
				}
			}
		}()
		leader.stopCleanly(t)
		c.CreateTopic(t, "after-"+topic, nil, c.firstBrokers())
		if <-acknowledged && !storesTopic(c.ActiveController(t), topic) {
			t.Errorf("%v has acknowledged %s, which does not exist", leader, topic)
		}
		t.Logf("changes that were dropped: %d", strings.Count(leader.Log(), "was not committed"))
		c.restore(t)
	}
	c.JudgeQuorum(t)
}
