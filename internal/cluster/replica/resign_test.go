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

// Such an append may wait for a long truncation, which is no sign of a slow disk.
func TestAppendToAFollowerIsNotADiskWrite(t *testing.T) {
	follower := newTestCluster(t, 0).nodes[1]
	writes := &follower.cluster.manager.opts.Dirs.Writes
	writes.Sample()
	if _, _, err := follower.produce(1, record.DefaultBuilderOptions()); err == nil {
		t.Fatal("the append succeeded")
	}
	if completed, _ := writes.Sample(); completed {
		t.Error("the rejected append counts as a disk write")
	}
}
