package broker_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Broker 2 is the last one in sync of two topics, and loses the first segment of both after a clean shutdown.
func TestLastInSyncWithAHoleLeadsOnlyAsSoleReplica(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		first, disk := startNode(t, vfs.NewMem(), brokertest.CombinedNode("127.0.0.1:0")), vfs.NewMem()
		second, third := joinNode(t, first, "2", disk), joinNode(t, first, "3", vfs.NewMem())
		awaitLead := func(topic string) {
			eventually.True(t, "broker 2 leads "+topic, func() bool { return leads(second, topic) })
		}
		for topic, brokers := range map[string][]int32{"sole": {2}, "shared": {2, 3}} {
			createOn(t, first, topic, brokers...)
			awaitLead(topic)
			p := must.Value(second.Replicas().Partition(topic, 0))
			batch := record.NewBuilder(record.DefaultBuilderOptions())
			if err := batch.Append(time.Now().UnixMilli(), nil, nil, nil); err != nil {
				t.Fatal(err)
			}
			must.Value(p.Append(batch.Bytes(), replica.AppendOptions{LeaderEpoch: replica.NoEpoch}))
			if err := must.Value(p.Log()).Roll(); err != nil {
				t.Fatal(err)
			}
		}
		brokertest.Stop(t, third)
		brokertest.Stop(t, second)
		for _, folder := range []string{"/data/sole-0/", "/data/shared-0/"} {
			if err := disk.Remove(folder + layout.FileName(0, layout.Log)); err != nil {
				t.Fatal(err)
			}
		}
		var logged strings.Builder
		props := brokertest.MemberProperties(t, first.Addresses()[1])
		props["log.dirs"], props["log.index.size.max.bytes"] = "/data", "1024"
		second = must.Value(brokertest.TryStart(t, broker.Options{FS: disk, Properties: props,
			Logger: slog.New(slog.NewTextHandler(&logged, nil))}))
		defer brokertest.Stop(t, second)
		awaitLead("sole")
		const lost = "replicas that lost records and are not yet back in sync: shared-0"
		if remarks := second.Member().Warnings(); !slices.Contains(remarks, lost) || leads(second, "shared") {
			t.Errorf("the remarks are %q, want shared-0 lost and without a leader", remarks)
		}
		brokertest.Stop(t, second)
		if !strings.Contains(logged.String(), "previous_epoch=-1\n") {
			t.Errorf("the broker claims a clean stop:\n%s", &logged)
		}
	})
}
