package broker_test

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Broker 3 has left the ISR before it loses its disk. As the first replica, it would win an unclean election,
// and broker 2 would then drop all its records.
func TestUncleanElectionPassesOverANewDisk(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		first := startNode(t, vfs.NewMem(), brokertest.CombinedNode("127.0.0.1:0"))
		props := brokertest.MemberProperties(t, first.Addresses()[1])
		kept := vfs.NewMem()
		second, third := startNode(t, kept, props), joinNode(t, first, "3", vfs.NewMem())
		createOn(t, first, "a", 3, 2)
		await := func(what string, holds func(*metadata.Partition) bool) {
			t.Helper()
			eventually.True(t, what, func() bool { return holds(first.Newest().Image().Topic("a").Partition(0)) })
		}
		brokertest.Stop(t, third)
		await("broker 2 alone in sync", func(p *metadata.Partition) bool { return slices.Equal(p.ISR, []int32{2}) })
		brokertest.Stop(t, second)
		await("no leader", func(p *metadata.Partition) bool { return p.Leader == metadata.NoLeader })

		joinNode(t, first, "3", vfs.NewMem())
		admin := kadm.NewClient(brokertest.Client(t, first, kgo.SeedBrokers(first.Addresses()[0])))
		must.Value(admin.ElectLeaders(t.Context(), kadm.ElectLiveReplica, nil))
		if p := first.Newest().Image().Topic("a").Partition(0); p.Leader != metadata.NoLeader {
			t.Fatalf("the empty log leads: %+v", p)
		}
		startNode(t, kept, props)
		await("broker 3 in sync and electable", func(p *metadata.Partition) bool {
			directory, _ := p.Directory(3)
			return len(p.ISR) == 2 && !directory.Reserved()
		})
	})
}
