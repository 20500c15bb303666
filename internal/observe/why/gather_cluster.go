package why

import (
	"fmt"
	"slices"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

func (g *gatherer) inCluster() bool { return len(slices.Collect(g.image.Brokers())) > 1 }

// limitToNode points out that other brokers hold the rest of a cluster's facts.
func (g *gatherer) limitToNode() {
	if !g.inCluster() {
		return
	}
	g.limit("A broker knows only its own groups, replicas and clients; ask the other brokers too.")
	unchecked := 0
	for _, s := range g.groups {
		for _, c := range s.Offsets {
			if g.wants(c.Topic) && g.partition(c.Topic, c.Partition) == nil {
				unchecked++
			}
		}
	}
	if unchecked > 0 && g.q.covers(Consumers) { // the other brokers cannot do it either, since they lack the group
		g.limit("Not checked: " + phrase.Count(int64(unchecked), "committed offset") + " in partitions that were not " +
			"read here. Compare kafka-consumer-groups --describe with kafka-get-offsets --time earliest.")
	}
}

// coordinatorHint names the broker to ask about the group in the question, or returns "".
func (g *gatherer) coordinatorHint() string {
	topic := g.image.Topic(kafka.OffsetsTopic)
	if topic == nil || topic.NumPartitions() == 0 || !g.inCluster() {
		return ""
	}
	p := topic.Partition(coordinator.PartitionFor(g.q.Group, int32(topic.NumPartitions())))
	if p == nil || p.Leader == metadata.NoLeader {
		return " (its partition of " + kafka.OffsetsTopic + " has no leader)"
	}
	return fmt.Sprintf(" (its coordinator is broker %d)", p.Leader)
}
