//go:build synctests

package standalone

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/consumers"
	"tidemark/test/harness/node"
	"tidemark/test/harness/simnet"
)

// withConsumers runs a test on a node with the default session timeouts.
func withConsumers(t *testing.T, test func(*testing.T, *consumers.Workload)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := node.Simulated(t, nw.Host("node"), map[string]string{"offsets.topic.num.partitions": "3"})
		n.Standalone = true
		n.Start(t)
		test(t, consumers.New(t, n))
	})
}

// Consumers of every assignor share a topic; one leaves, another comes.
func TestConsumersShareATopic(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		balancers := []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer(),
			kgo.CooperativeStickyBalancer()}
		for _, b := range balancers {
			group, option := b.ProtocolName(), kgo.Balancers(b)
			first := w.Join(group, option)
			w.Join(group, option)
			w.AwaitClassicGroup(group, 2)
			w.Join(group, option)
			w.AwaitClassicGroup(group, 3)
			first.Leave()
			w.AwaitClassicGroup(group, 2)
		}
		w.Produce(300)
		for _, b := range balancers {
			w.AwaitConsumed(b.ProtocolName())
		}
	})
}

// A member that dies is missed after its session, and its partitions go to the others. What it had committed is not
// read again.
func TestMemberDies(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		stays, dies := w.Join("g"), w.Join("g")
		w.AwaitClassicGroup("g", 2)
		w.Produce(300)
		w.AwaitConsumed("g")
		before := w.Duplicates("g")
		dies.Kill()
		w.Produce(300)
		w.AwaitConsumed("g")
		w.AwaitClassicGroup("g", 1)
		if after := w.Duplicates("g"); after != before {
			t.Errorf("%d records were read again", after-before)
		}
		stays.Leave()
		w.AwaitClassicGroup("g", 0)
	})
}

// Members go on after the broker was killed: same members, same offsets.
func TestBrokerDies(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		w.Join("g")
		w.Join("g", kgo.InstanceID("static"))
		w.AwaitClassicGroup("g", 2)
		w.Produce(300)
		w.AwaitConsumed("g")
		w.Node.Kill(t)
		w.Node.Start(t)
		w.Produce(300)
		w.AwaitConsumed("g")
		w.AwaitClassicGroup("g", 2)
	})
}

// A static member that comes back within its session finds its place: there is no rebalance.
func TestStaticMemberComesBack(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		memberID := func() string {
			for _, m := range w.Describe("g") {
				if m.InstanceID != nil && *m.InstanceID == "stays" {
					return m.MemberID
				}
			}
			return "none"
		}
		w.Join("g", kgo.InstanceID("stays"))
		comes := w.Join("g", kgo.InstanceID("comes"))
		w.AwaitClassicGroup("g", 2)
		id := memberID()
		comes.Kill()
		w.Join("g", kgo.InstanceID("comes"))
		w.Produce(300)
		w.AwaitConsumed("g")
		w.AwaitClassicGroup("g", 2)
		if now := memberID(); now != id {
			t.Errorf("the other member became %s, was %s", now, id)
		}
	})
}
