package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/ledger"
)

// StartLeaderAcks starts a producer with acks=1 for each partition of an existing topic. [Workload.CheckLeaderAcks]
// ends them.
func (c *Cluster) StartLeaderAcks(t testing.TB, topic string, partitions int32) *Workload {
	t.Helper()
	w := c.NewWorkload(t, topic)
	for partition := range partitions {
		name, brokers, sent := fmt.Sprint("writer-", partition), c.rotate(2*time.Second), 0
		write := func(conn *peer.Conn, broker int32) error {
			sent++
			at, err := w.Send(w.ctx, conn, partition, 1, ledger.Batch{ProducerID: -1}, fmt.Sprintf("%s/%d", name, sent))
			if err == nil {
				w.locked(func() { w.acknowledged = append(w.acknowledged, acknowledgement{Position: at, broker: broker}) })
			}
			return err
		}
		w.repeat(name, 10*time.Millisecond, func() error { return brokers.try(write) }, brokers.close)
	}
	return w
}

// CheckLeaderAcks stops the producers, and checks that all replicas have every acknowledged record. All nodes must be
// running.
func (w *Workload) CheckLeaderAcks(t testing.TB) {
	t.Helper()
	w.AwaitProgress(t)
	w.stop()
	partitions := w.Cluster.WaitInSync(t, w.Topic)
	e := &Evidence{history: w.history}
	Retry(t, "equal replicas of "+w.Topic, func(context.Context) (err error) {
		if e.replicas, err = w.Cluster.storedReplicas(w.Topic, partitions); err != nil {
			return err
		}
		return equalReplicas(e.replicas)
	})
	lost := 0
	for _, a := range e.acknowledged {
		if !e.Holds(a.Position) {
			lost++
		}
	}
	t.Logf("%d of %d records with acks=1 are lost", lost, len(e.acknowledged))
	if err := e.nothingLost(); err != nil {
		t.Error(err)
	}
}

// targetBroker returns the target of a fault, for [Fault.runningLeader]. If it is only a controller,
// the result is a broker.
func targetBroker(s *injection) *Node {
	if !s.node.isBroker() {
		return otherBroker(s)
	}
	return s.node
}

// otherBroker returns a broker other than the target, for [Fault.runningLeader].
func otherBroker(s *injection) *Node {
	if !s.node.isBroker() {
		return s.Cluster.Brokers[0]
	}
	return s.node.next()
}

// writeWithLeaderAcks writes with acks=1 to a new topic, and returns the function that checks the records.
func (s *injection) writeWithLeaderAcks(leader *Node) (check func()) {
	c, t, topic := s.Cluster, s.t, s.sideTopic()
	replicas := replicasFrom(leader)
	if s.node.isBroker() && !slices.Contains(replicas, s.node.ID) {
		replicas[2] = s.node.ID
	}
	c.CreateTopic(t, topic, nil, replicas)
	c.WaitInSync(t, topic)
	c.ElectPreferred(t, topic)
	w := c.StartLeaderAcks(t, topic, 1)
	w.AwaitProgress(t)
	return func() {
		w.CheckLeaderAcks(t)
		c.DeleteTopic(t, topic)
	}
}
