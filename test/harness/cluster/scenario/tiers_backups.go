package scenario

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/config"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

// TieredBackups restores all nodes from backups that are older than the bucket. Two of three brokers have the topic.
func TieredBackups(t *testing.T, c *cluster.Cluster) {
	first, second := c.Broker(1), c.Broker(2)
	restartAll := func(stopped func(*cluster.Node)) {
		for _, n := range c.Nodes() {
			n.Kill(t)
			stopped(n)
		}
		c.Launch(t)
	}
	s := newTieredTopic(t, c, "restored", nil, 1, 2)
	s.write(4)
	s.evict(first, second)
	s.write(2)
	restore := map[*cluster.Node]func(){}
	restartAll(func(n *cluster.Node) { restore[n] = n.BackUp(t, n.Dir()) })
	for _, leader := range []*cluster.Node{second, first, second, first} {
		c.MakeLeader(t, s.topic, leader)
		s.write(3)
	}
	s.evict(first, second)

	restartAll(func(n *cluster.Node) { restore[n]() })
	for _, leader := range []*cluster.Node{first, second} {
		c.MakeLeader(t, s.topic, leader)
		leader.AwaitLog(t, "the log ends at offset 6 but the bucket at 18")
		client := c.Client(t, kgo.RecordRetries(3), kgo.DisableIdempotentWrite())
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: s.topic}).FirstErr(); err == nil {
			t.Fatalf("%v has reused an offset", leader)
		}
	}

	restartAll(func(n *cluster.Node) { n.Settings[config.RemoteRecoveryKey] = config.RecoveryBucket })
	s.write(5)
	s.checkEach(first, second)
	producers := must.Value(kadm.NewClient(c.Client(t)).DescribeProducers(t.Context(), kadm.TopicsSet{s.topic: {0: {}}}))
	if got := producers.SortedProducers(); len(got) != 1 {
		t.Errorf("a former follower knows producer ids that the restored controller hands out again: %+v", got)
	}

	restartAll(func(n *cluster.Node) { delete(n.Settings, config.RemoteRecoveryKey) })
	s.write(1)
	s.evict(first, second)
	c.Store.Set(s3test.Fault{Hang: true})
	for _, leader := range []*cluster.Node{second, first} { // a leader change needs no object storage
		c.MakeLeader(t, s.topic, leader)
		s.write(1)
	}
	c.Store.Heal()
	s.checkEach(second)
}
