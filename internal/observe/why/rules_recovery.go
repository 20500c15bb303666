package why

import (
	"fmt"
	"slices"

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
		if r.Best != metadata.NoLeader && len(r.Missing) > 0 {
			waiting[r.TopicPartition] = &active.Quorum.Recoveries[i]
		}
	}
	return waiting
}

// unreported returns the missing replicas that have not reported a log. The others have reported an incomplete one.
func unreported(r *controller.Recovery) []int32 {
	return slices.DeleteFunc(slices.Clone(r.Missing), func(id int32) bool {
		return slices.ContainsFunc(r.Logs, func(l controller.ReplicaLog) bool { return l.Broker == id })
	})
}

func (cs *clusterState) recoveryWaits(r *controller.Recovery, several bool) *Finding {
	missing := formatIDs("broker", r.Missing)
	advice := "Every replica has reported its log, so waiting does not help. If a backup or another replica has the " +
		fmt.Sprintf("missing segments, stop broker %d and restore them there before the election.", r.Best)
	if absent := unreported(r); len(absent) > 0 {
		advice = "Bring back " + formatIDs("broker", absent) + " with all log directories, and the most complete log " +
			"becomes the leader."
	}
	f := newFinding(Error, "Partition %s is offline because %s may have acknowledged records that the other replicas "+
		"lack. The controller waits, because %s. The logs: %s.", r.TopicPartition, missing, r.Reason, r.DescribeLogs()).
		advise("%s", advice).
		recommend(suggest("Or elect the best available log now, which loses any records that it lacks. That is the log "+
			fmt.Sprintf("of broker %d:", r.Best), cs.toolCommand("kafka-leader-election").Add("--election-type unclean").
			Flag("--topic", r.Topic).Flag("--partition", r.Partition)))
	if several {
		f.recommend(suggest("To do so for every offline partition, each of which can lose records:",
			cs.toolCommand("kafka-leader-election").Add("--election-type unclean --all-topic-partitions")))
	}
	return f.forPartition(r.Topic, r.Partition)
}
