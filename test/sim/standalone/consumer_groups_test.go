//go:build synctests

package standalone

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/consumers"
)

// Consumers of the consumer protocol share a topic by either assignor: some leave, some die, some come back, and the
// broker is killed. Everything is read.
func TestConsumerProtocol(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		balancers := map[string]kgo.GroupBalancer{"uniform": kgo.CooperativeStickyBalancer(), "range": kgo.RangeBalancer()}
		for group, b := range balancers {
			options := []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(b)}
			first := w.Join(group, options...)
			w.Join(group, append(options, kgo.InstanceID("static"))...)
			w.AwaitConsumerGroup(group, 2, 0)
			dies := w.Join(group, options...)
			w.AwaitConsumerGroup(group, 3, 0)
			w.Produce(300)
			w.AwaitConsumed(group)
			first.Leave()
			w.AwaitConsumerGroup(group, 2, 0)
			before := w.Duplicates(group)
			dies.Kill()
			w.Produce(300)
			w.AwaitConsumed(group)
			w.AwaitConsumerGroup(group, 1, 0)
			if after := w.Duplicates(group); after != before {
				t.Errorf("%d records were read again", after-before)
			}
			w.Node.Kill(t)
			w.Node.Start(t)
			w.Join(group, options...)
			w.Produce(300)
			w.AwaitConsumed(group)
			w.AwaitConsumerGroup(group, 2, 0)
		}
	})
}

// A group goes over to the consumer protocol member by member, and back, while it works.
func TestChangeOfProtocol(t *testing.T) {
	withConsumers(t, func(t *testing.T, w *consumers.Workload) {
		old := []kgo.Opt{kgo.Balancers(kgo.RangeBalancer())}
		next := []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer())}
		a, b := w.Join("g", old...), w.Join("g", old...)
		w.AwaitClassicGroup("g", 2)
		w.Produce(300)
		w.AwaitConsumed("g")
		c := w.Join("g", next...)
		w.AwaitConsumerGroup("g", 3, 2)
		w.Produce(300)
		w.AwaitConsumed("g")
		a.Leave()
		w.AwaitConsumerGroup("g", 2, 1)
		d := w.Join("g", next...)
		w.AwaitConsumerGroup("g", 3, 1)
		b.Leave()
		w.AwaitConsumerGroup("g", 2, 0)
		w.Produce(300)
		w.AwaitConsumed("g")
		w.Join("g", old...)
		w.AwaitConsumerGroup("g", 3, 1)
		c.Leave()
		w.AwaitConsumerGroup("g", 2, 1)
		w.Produce(300)
		w.AwaitConsumed("g")
		d.Leave()
		w.AwaitClassicGroup("g", 1)
		w.Produce(300)
		w.AwaitConsumed("g")
	})
}
