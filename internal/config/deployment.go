package config

import (
	"maps"
	"slices"
	"strconv"
)

// Deployment describes how a node runs. It selects the defaults in which Tidemark differs from Kafka, because Kafka's
// can lose data. They are reported as defaults and not as static configs, so tools do not copy them to other clusters.
type Deployment struct {
	Single   bool // the node is a whole cluster, so no replica can stand in for an fsync
	ForTests bool // speed and disk space matter more than the data
}

const (
	// FlushMessagesKey sets the number of records after which a log is synced.
	FlushMessagesKey = "log.flush.interval.messages"
	// ReplicationFactorKey sets the replication factor of the topics that are created without one.
	ReplicationFactorKey = "default.replication.factor"

	deleteDelayKey = "log.segment.delete.delay.ms"
	keepDeletedKey = "tidemark.deleted.topics.keep.ms"
	sixHoursMs     = "21600000"
)

// ReplicationDefaults returns the replication factor of new topics and the min.insync.replicas of a new cluster, given
// the replication factor of the offsets topic. Records are then as safe as the committed offsets that refer to them.
func ReplicationDefaults(offsetsReplicas int) (factor int16, minISR int32) {
	if offsetsReplicas >= 3 {
		return 3, 2
	}
	return 1, 1
}

// defaults returns the values that replace Kafka's defaults, for the keys that props does not set.
func (d *Deployment) defaults(props map[string]string) map[string]string {
	if d == nil {
		return nil
	}
	isSet := func(key string) bool { _, set := props[key]; return set }
	defaults := map[string]string{}
	if !d.ForTests && !isSet(deleteDelayKey) {
		defaults[keepDeletedKey] = sixHoursMs
	}
	if d.Single && !d.ForTests && !slices.ContainsFunc(flushKeys, isSet) {
		defaults[FlushMessagesKey] = "1"
	}
	if !d.Single {
		offsets, _ := brokerDefinition("offsets.topic.replication.factor").value(props) // resolve reports any error
		factor, _ := ReplicationDefaults(int(offsets.i))
		defaults[ReplicationFactorKey] = strconv.Itoa(int(factor))
	}
	maps.DeleteFunc(defaults, func(key, _ string) bool { return isSet(key) })
	return defaults
}

// SyncsByDefault reports whether the node syncs each append because it has no flush config.
func (n *Node) SyncsByDefault() bool { return n.ownDefaults[FlushMessagesKey] != "" }

// forTopic returns the node whose defaults apply to a topic. A topic that sets flush.ms has chosen when it is synced,
// so it does not inherit the default of a single node.
func (n *Node) forTopic(overrides map[string]string) *Node {
	if _, set := overrides["flush.ms"]; !set || !n.SyncsByDefault() {
		return n
	}
	next := *n
	next.ownDefaults = maps.Clone(n.ownDefaults)
	delete(next.ownDefaults, FlushMessagesKey)
	next.topicDefaults = maps.Clone(n.topicDefaults)
	next.topicDefaults["flush.messages"], _ = topicDefinitions().Lookup("flush.messages").value(nil)
	return &next
}

// InitialMinISR returns the min.insync.replicas that a controller stores when it creates a cluster. It is no default
// of the config, because that would also change the topics of existing clusters.
func (n *Node) InitialMinISR() int32 {
	if n.IsSet("min.insync.replicas") || n.deployment == nil || n.deployment.Single {
		return n.int("min.insync.replicas")
	}
	_, minISR := ReplicationDefaults(int(n.broker.OffsetsTopic.ReplicationFactor))
	return minISR
}

// FollowsOffsetsTopic reports whether the default replication factor depends on that of the offsets topic.
func (n *Node) FollowsOffsetsTopic() bool { return n.ownDefaults[ReplicationFactorKey] != "" }
