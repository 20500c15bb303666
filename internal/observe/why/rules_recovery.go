package why

import (
	"fmt"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// waitingRecoveries returns the partitions in which the active controller could elect a log, but is waiting for more.
func (cs *clusterState) waitingRecoveries() map[kafka.TopicPartition]*controller.Recovery {
	if cs.survey == nil {
		return nil
	}
	active := cs.survey.ActiveController()
	if active == nil || active.Quorum == nil {
		return nil
	}
	waiting := map[kafka.TopicPartition]*controller.Recovery{}
	for i, r := range active.Quorum.Recoveries {
		if r.Best != metadata.NoLeader {
			waiting[r.TopicPartition] = &active.Quorum.Recoveries[i]
		}
	}
	return waiting
}

func (cs *clusterState) recoveryWaits(r *controller.Recovery, several bool) *Finding {
	missing := formatIDs("broker", r.Missing)
	f := newFinding(Error, "Partition %s is offline because %s may have acknowledged records that the other replicas "+
		"lack. The controller waits, because %s. The logs: %s.", r.TopicPartition, missing, r.Reason, r.DescribeLogs()).
		advise("Bring back %s with all log directories, and the most complete log becomes the leader.", missing).
		recommend(suggest("Or elect the best available log now, which loses any records that it lacks. That is the log "+
			fmt.Sprintf("of broker %d:", r.Best), cs.toolCommand("kafka-leader-election").Add("--election-type unclean").
			Flag("--topic", r.Topic).Flag("--partition", r.Partition)))
	if several {
		f.recommend(suggest("To do so for every offline partition, each of which can lose records:",
			cs.toolCommand("kafka-leader-election").Add("--election-type unclean --all-topic-partitions")))
	}
	return f.forPartition(r.Topic, r.Partition)
}
