package replica

import (
	"testing"

	"tidemark/internal/kafka"
	"tidemark/record"
)

func TestWithdrawnReplicaStaysOutOfTheISR(t *testing.T) {
	w := newTestCluster(t, 0)
	old := w.leader()
	old.write(2)
	w.run(0, 1, 2)
	m := old.cluster.manager
	p := m.Partitions()[0]
	m.Withdraw([]kafka.TopicIDPartition{{TopicID: p.TopicID, Partition: p.ID}})
	if _, _, err := old.produce(1, record.DefaultBuilderOptions()); err == nil {
		t.Fatal("the append succeeded")
	}
	w.elect(1, 1, 2)
	w.run(0, 1, 2)
	w.expectISR(1, 2)
	w.leader().write(2)
	m.Withdraw(nil)
	w.expectEqual()
}
