package broker

import (
	"slices"
	"testing"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/test/eventually"
	"tidemark/vfs"
)

// Broker 2 is the last one in sync of two topics, and loses the first segment of both after a clean stop.
func TestLastInSyncWithAHoleLeadsOnlyAsSoleReplica(t *testing.T) {
	t.Parallel()
	props := bothRoles("127.0.0.1:0")
	props["broker.session.timeout.ms"] = "3000" // a restart waits for it
	first, disk := startNode(t, vfs.NewMem(), props), vfs.NewMem()
	second, third := joinNode(t, first, "2", disk), joinNode(t, first, "3", vfs.NewMem())
	awaitLead := func(topic string) {
		eventually.True(t, "broker 2 leads "+topic, func() bool { return leads(second, topic) })
	}
	for topic, brokers := range map[string][]int32{"sole": {2}, "shared": {2, 3}} {
		createOn(t, first, topic, brokers...)
		awaitLead(topic)
		p := must(second.replicas.Partition(topic, 0))
		batch := record.NewBuilder(record.DefaultBuilderOptions())
		if err := batch.Append(time.Now().UnixMilli(), nil, nil, nil); err != nil {
			t.Fatal(err)
		}
		must(p.Append(batch.Bytes(), replica.AppendOptions{LeaderEpoch: replica.NoEpoch}))
		if err := must(p.Log()).Roll(); err != nil {
			t.Fatal(err)
		}
	}
	stopBroker(t, third)
	stopBroker(t, second)
	for _, folder := range []string{"/data/sole-0/", "/data/shared-0/"} {
		if err := disk.Remove(folder + layout.FileName(0, layout.Log)); err != nil {
			t.Fatal(err)
		}
	}
	second = joinNode(t, first, "2", disk)
	awaitLead("sole")
	if lost := second.stillLost(); !slices.Equal(lost, []string{"shared-0"}) || leads(second, "shared") {
		t.Errorf("the lost logs are %v, want shared-0 without a leader", lost)
	}
	if epoch := second.member.previousEpoch; epoch != checkpoint.UnknownBrokerEpoch {
		t.Errorf("the broker claims a clean stop in epoch %d", epoch)
	}
}
