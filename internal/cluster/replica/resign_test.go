package replica

import (
	"context"
	"testing"

	"tidemark/record"
)

func TestLeaderOnAFullDiskResigns(t *testing.T) {
	w := newTestCluster(t, 0)
	old := w.leader()
	old.cluster.Resign = func(context.Context, []*Partition) error {
		w.elect(1, 1, 2)
		return nil
	}
	old.write(2)
	w.run()
	old.fillDisk()
	if _, _, err := old.produce(1, record.DefaultBuilderOptions()); err == nil {
		t.Fatal("the append succeeded")
	}
	if old.cluster.relieveFullDisks(); w.leader() != old {
		t.Fatal("the only in-sync replica resigned")
	}
	for range 2 {
		w.run(0, 1, 2)
		old.cluster.relieveFullDisks()
	}
	w.run(0, 1, 2)
	w.expectISR(1, 2)
	w.leader().write(2)
	old.fault.Store(nil)
	old.cluster.relieveFullDisks()
	w.expectEqual()
	if old.cluster.relieveFullDisks() {
		t.Error("the checks continue")
	}
}
