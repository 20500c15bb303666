package why

import (
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/offline/inspect"
)

// clientCauses stand in for the rules that need logs or a group's history, neither of which a [ClientView] has.
//
// Each entry has the name, headline, area, input level and rules of a [cause]. The level is quick, because these rules
// need only the survey that the client has taken.
var clientCauses = []cause{
	{"recreated-topic", "Topic was recreated or has lost records", Consumers, quick,
		[]rule{inGroups(subscribedOffsets, offsetBeyondEnd)}},
	{"open-transaction", "Open transaction is blocking consumers", Consumers, quick,
		[]rule{inGroups(subscribedOffsets, stoppedAtTransaction), pendingOffsets}},
	{"missing-segment", "Segment files are missing", Consumers, quick, []rule{failedLookups}},
	{"unstable-group", "Group is not stable", Consumers, quick, []rule{eachGroup(unstableGroup)}},
	{"consumer-lag", "Group has unread records", Consumers, quick, []rule{eachGroup(unreadRecords)}},
}

func (cs *clusterState) applicableCauses() []cause {
	if cs.client == nil {
		return allCauses
	}
	return slices.Concat(allCauses, clientCauses)
}

func subscribedOffsets(g *group.Status) []group.Committed {
	return slices.DeleteFunc(slices.Clone(g.Offsets), func(c group.Committed) bool { return unsubscribed(g, c.Topic) })
}

func offsetBeyondEnd(cs *clusterState, g *group.Status, c group.Committed) *Finding {
	offsets := cs.offsets(c.Topic, c.Partition)
	if offsets == nil || c.Offset <= offsets.End {
		return nil
	}
	// offsetOfOldTopic expects a partition whose log was read, but needs only its name and its log end offset.
	known := &partition{TopicPartition: offsets.TopicPartition, Profile: new(inspect.Profile)}
	known.End = offsets.End
	return offsetOfOldTopic(cs, g, c, known).forPartition(c.Topic, c.Partition)
}

// stoppedAtTransaction reports only a note, because the age and the timeout of the transaction are unknown.
func stoppedAtTransaction(cs *clusterState, g *group.Status, c group.Committed) *Finding {
	offsets := cs.offsets(c.Topic, c.Partition)
	if offsets == nil {
		return nil
	}
	hasOpenTransaction := offsets.Stable < offsets.HighWatermark
	// The group may be one offset short, because the offset before the last stable offset may hold a marker.
	atStableOffset := c.Offset+1 >= offsets.Stable && c.Offset <= offsets.Stable
	if !hasOpenTransaction || !atStableOffset {
		return nil
	}
	finding := newFinding(Note, "Group %q has reached an open transaction in %s, so with read_committed it stops at "+
		"offset %d of %d.", g.ID, offsets.TopicPartition, offsets.Stable, offsets.End).
		recommend(suggest("Wait for the producer to end it, or check whether it hangs:",
			cs.toolCommand("kafka-transactions").Add("find-hanging").Flag("--topic", c.Topic).Flag("--partition", c.Partition)))
	finding.prominent = cs.lastedLongEnough(c.MovedMs)
	return finding.forPartition(c.Topic, c.Partition)
}

func unstableGroup(cs *clusterState, g *group.Status) *Finding {
	if len(g.Members) == 0 || isStable(g) {
		return nil
	}
	if cs.lastedLongEnough(g.SinceMs) {
		return cs.downgradeIfOffsetsStalled(g, newFinding(Warning, "Group %q is %s, and was not stable %s ago either.",
			g.ID, g.State, numFmt.Span(cs.nowMs-g.SinceMs)).advise("%s", exitAdvice(group.Left)))
	}
	finding := newFinding(Note, "Group %q is %s, so some of its partitions may not be consumed.", g.ID, g.State)
	finding.prominent = true
	if g.NotReadyReason != "" {
		finding.Sentence += printableLine(" %s", g.NotReadyReason)
	}
	return finding.advise("To see whether this lasts, watch it with --for 1m.")
}

// unreadRecords states a group's lag. Whether that is a problem is for the other rules to say.
func unreadRecords(cs *clusterState, g *group.Status) *Finding {
	progress := cs.progressOf(g)
	if !progress.Waiting {
		return nil
	}
	ageUnknown := progress.OldestMs == 0
	lagMayBeOld := ageUnknown || cs.lastedLongEnough(progress.OldestMs)
	finding := newFinding(Note, "Group %q has %s, and lags by %s.%s", g.ID, numFmt.Count(int64(len(g.Members)), "member"),
		cs.describeLag(progress), progress.deadline())
	finding.prominent = lagMayBeOld || len(g.Members) == 0 // a busy group always lags a little
	switch c := progress.worst; {
	case progress.movedMs == 0: // a client knows when offsets moved only if it has watched the group
		return finding.advise("To see whether it is stuck, falling behind or catching up, watch it with --for 1m.")
	case !lagMayBeOld:
		return nil
	case cs.lastedLongEnough(c.MovedMs): // the offset with the oldest unread record has stood still
		finding.Sentence += printableLine(" Its offset in %s-%d has not advanced in %s.", c.Topic, c.Partition,
			numFmt.Span(cs.nowMs-c.MovedMs))
		return cs.downgradeIfOffsetsStalled(g, finding.advise("Unless another finding explains this, check that its "+
			"consumers are running, processing and committing."))
	case progress.rateWindowMs > 0:
		finding.Sentence += " It " + progress.describeRates() + "."
	}
	return cs.withScalingAdvice(finding, g)
}
