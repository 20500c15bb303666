package config

import (
	"fmt"
	"slices"
	"testing"

	"tidemark/test/harness/must"
)

func deployed(d Deployment, pairs ...string) *Node {
	props := map[string]string{"node.id": "1", "listeners": "PLAINTEXT://127.0.0.1:9092"}
	for pair := range slices.Chunk(pairs, 2) {
		props[pair[0]] = pair[1]
	}
	if !d.Single {
		setDefault(props, "offsets.topic.replication.factor", "3")
	}
	FillStandalone(props)
	return must.Value(NewDeployedNode(props, &d))
}

func TestDefaultsOfDeployments(t *testing.T) {
	const never = "9223372036854775807"
	single := Deployment{Single: true}
	for _, c := range []struct {
		node *Node
		want string // flush.messages, default.replication.factor, the first min.insync.replicas, and the time to undelete
	}{
		{deployed(single), "1 1 1 6h0m0s"},
		{deployed(Deployment{Single: true, ForTests: true}), never + " 1 1 1m0s"},
		{deployed(single, "log.flush.interval.messages", "5"), "5 1 1 6h0m0s"},
		{deployed(single, "log.flush.interval.ms", "1000"), never + " 1 1 6h0m0s"},
		{deployed(single, "log.flush.offset.checkpoint.interval.ms", "1000"), "1 1 1 6h0m0s"},
		{deployed(single, "offsets.topic.replication.factor", "3"), "1 1 1 6h0m0s"},
		{deployed(single, "log.segment.delete.delay.ms", "5000"), "1 1 1 5s"},
		{deployed(single, "log.segment.delete.delay.ms", "5000", keepDeletedKey, "0"), "1 1 1 0s"},
		{deployed(Deployment{}), never + " 3 2 6h0m0s"},
		{deployed(Deployment{}, "offsets.topic.replication.factor", "5"), never + " 3 2 6h0m0s"},
		{deployed(Deployment{}, "offsets.topic.replication.factor", "2"), never + " 1 1 6h0m0s"},
		{deployed(Deployment{}, "default.replication.factor", "2", "min.insync.replicas", "1"), never + " 2 1 6h0m0s"},
	} {
		topic := must.Value(c.node.Topic(nil))
		b := c.node.Broker()
		got := fmt.Sprint(topic.FlushMessages, b.DefaultReplicationFactor, c.node.InitialMinISR(), b.KeepDeletedTopics)
		if got != c.want || topic.MinInsyncReplicas != 1 {
			t.Errorf("%v: got %s, want %s; topics have min.insync.replicas=%d", c.node.static, got, c.want,
				topic.MinInsyncReplicas)
		}
	}
}

// A tool that copies the configs of a topic must not take the default for a choice of the user.
func TestSyncDefaultIsDescribedAsADefault(t *testing.T) {
	n := deployed(Deployment{Single: true})
	for want, overrides := range map[string]map[string]string{"1": nil, "9223372036854775807": {"flush.ms": "1000"}} {
		entries := must.Value(n.DescribeTopic(overrides))
		e := entries[slices.IndexFunc(entries, func(e Entry) bool { return e.Name == "flush.messages" })]
		applied := fmt.Sprint(must.Value(n.Topic(overrides)).FlushMessages)
		if applied != want || *e.Value != want || *e.Synonyms[0].Value != want || e.Source != SourceDefault {
			t.Errorf("%v: %s applies, and the entry is %+v; want %s", overrides, applied, e, want)
		}
	}
}
