//go:build oracle

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/proc"
)

// defaultSession is Kafka's broker.session.timeout.ms.
const defaultSession = 9 * time.Second

// fault is something that happens to a broker until [Cluster.restore].
type fault struct {
	name string
	// survivable means that all partitions take records again while the fault lasts.
	survivable    bool
	takesMajority bool // of combined nodes. Otherwise the metadata can change while the fault lasts
	onlyGo        bool // it hits no Java broker
	begin         func(*strike)
}

var (
	killOne    = fault{name: "kill", survivable: true, begin: func(s *strike) { s.node.Kill(s.t) }}
	stopOne    = fault{name: "stop", survivable: true, begin: func(s *strike) { s.node.stopCleanly(s.t) }}
	freezeOne  = fault{name: "freeze", survivable: true, begin: func(s *strike) { s.node.Freeze(s.t) }}
	isolateOne = fault{name: "isolate", survivable: true, begin: func(s *strike) { s.cluster.Isolate(s.node) }}

	cutFromLeaders = fault{name: "cut from leaders",
		begin: func(s *strike) { s.cluster.Cut(s.node, s.cluster.Brokers...) }}
	cutFromFollowers = fault{name: "cut from followers", begin: func(s *strike) {
		for _, follower := range s.cluster.Brokers {
			s.cluster.Cut(follower, s.node)
		}
	}}
	killTwo = fault{name: "kill two", takesMajority: true, begin: func(s *strike) {
		s.node.Kill(s.t)
		s.cluster.Broker(s.node.ID%3 + 1).Kill(s.t)
	}}
)

var brokerFaults = []fault{killOne, stopOne, freezeOne, isolateOne,
	{name: "cut from controllers", survivable: true,
		begin: func(s *strike) { s.cluster.Cut(s.node, s.cluster.Controllers...) }},
	cutFromLeaders, cutFromFollowers, killTwo, longFreeze,
}

// longFreeze also outlasts the timeouts of requests and the sessions of the groups' members.
var longFreeze = fault{name: "long freeze", survivable: true, begin: func(s *strike) {
	s.node.Freeze(s.t)
	s.length += defaultSession + time.Second
}}

// restore ends all faults.
func (c *Cluster) restore(t testing.TB) {
	t.Helper()
	c.Heal()
	for _, n := range c.Nodes() {
		switch {
		case n.frozen:
			n.Thaw(t)
		case !n.Running() && !n.signalled:
			t.Fatalf("%v has ended by itself:\n%s", n, proc.Tail(n.Log(), 30))
		case !n.Running():
			n.Launch(t)
		}
	}
	for _, n := range c.Nodes() {
		n.WaitReady(t)
	}
}

// canFailOver waits until a broker leads no partition of a topic, and reports whether all have another leader. They do
// not if the broker was the last one in sync.
func (c *Cluster) canFailOver(t testing.TB, topic string, from *Node) bool {
	t.Helper()
	partitions := c.WaitFor(t, topic, "other leaders", func(p Partition) bool { return p.Leader != from.ID })
	return !slices.ContainsFunc(partitions, func(p Partition) bool { return p.Leader < 0 })
}

// isolatedScenario writes to a leader that reaches neither its followers nor the controller, for longer than it would
// take to drop the followers from the in-sync set.
func isolatedScenario(t *testing.T, c *Cluster) {
	const partition = 1
	w, leader := c.StartLoad(t, "isolated"), c.Broker(2)
	c.WaitInSync(t, w.topic)
	c.ElectPreferred(t, w.topic)
	c.Isolate(leader)
	var unsafe []sighting
	plain := ledger.Batch{ProducerID: -1}
	for i, end := 0, time.Now().Add(lasting(2*maxLag, 20*time.Second)); time.Now().Before(end); i++ {
		if at, err := w.send(leader.Conn, partition, 1, plain, fmt.Sprint("one/", i)); err == nil {
			unsafe = append(unsafe, at)
		}
		if at, err := w.send(leader.Conn, partition, -1, plain, fmt.Sprint("all/", i)); err == nil {
			t.Fatalf("the isolated leader acknowledged %+v", at)
		}
		time.Sleep(50 * time.Millisecond)
	}
	if c.canFailOver(t, w.topic, leader) {
		w.Flow(t)
	}
	c.restore(t)
	records, taken := w.Judge(t).replicas[partition][0].records, len(unsafe)
	lost := slices.DeleteFunc(unsafe, func(s sighting) bool { return findSighted(records, s) >= 0 })
	t.Logf("%d of %d records with acks=1 were lost", len(lost), taken)
}

// controllersScenario kills the active controller, and then takes the majority away.
func controllersScenario(t *testing.T, c *Cluster) {
	w := c.StartLoad(t, "controllers")
	for round := range roundCount(t) {
		c.ActiveController(t).Kill(t)
		c.CreateTopic(t, fmt.Sprint("after-kill-", round), nil, []int32{1, 2, 3})
		w.Progress(t)
		c.restore(t)
	}
	// A busy machine can fence a broker just before the majority goes. Its partitions may then stand still.
	retry(t, "a loss of the majority with all replicas in sync", func(context.Context) error {
		c.restore(t)
		c.WaitInSync(t, w.topic)
		c.Controllers[0].Freeze(t)
		c.Controllers[1].Freeze(t)
		c.failToCreateTopic(t)
		leaders := map[int32]int32{}
		_, err := c.check(t.Context(), w.topic, func(p Partition) bool {
			leaders[p.Partition] = cmp.Or(leaders[p.Partition], p.Leader)
			return inSync(p) && p.Leader == leaders[p.Partition]
		})
		return err
	})
	w.Progress(t)
	for end := time.Now().Add(lasting(0, 30*time.Second)); time.Now().Before(end); w.Progress(t) {
		c.failToCreateTopic(t)
	}
	c.restore(t)
	c.CreateTopic(t, "majority", nil, []int32{1, 2, 3})
	t.Logf("%d active controllers were killed", roundCount(t))
	w.Judge(t)
}

// failToCreateTopic takes longer than a session.
func (c *Cluster) failToCreateTopic(t *testing.T) {
	name := fmt.Sprint("no-majority-", time.Now().UnixNano())
	ctx, cancel := context.WithTimeout(t.Context(), 2*sessionTimeout)
	defer cancel()
	req := kmsg.CreateTopicsRequest{TimeoutMillis: 1000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}}
	if resp, err := req.RequestWith(ctx, c); err == nil && resp.Topics[0].ErrorCode == 0 {
		t.Fatalf("the topic %s was created", name)
	}
	<-ctx.Done()
}
