package why

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/observe/survey"
	"tidemark/internal/serve/incident"
)

// These functions base the severity and the advice of other rules on a group's progress.

// A broker judges how long a record has waited by its timestamp. If producers set old timestamps, stuck-offset and
// never-commits can therefore appear between the arrival of a record and the consumer's next commit.

// repeatedFailures is how many evictions or rejected commits without progress show that a consumer cannot recover.
const repeatedFailures = 3

// withoutProgress turns a finding about an event from which consumers normally recover into an error.
func (f *Finding) withoutProgress() {
	f.Severity, f.explains = Error, stallSymptoms
	f.Sentence += " This keeps happening without any progress, so the group processes the same records again and again."
}

// failsRepeatedly reports whether a series of failures is still going on, and a partition of the group has not advanced
// during the last ones.
func (cs *clusterState) failsRepeatedly(g *group.Status, count, firstMs, lastMs int64) bool {
	if count < repeatedFailures || lastMs-firstMs < longWaitMs { // one rebalance can cause several at once
		return false
	}
	recentMs := max((lastMs-firstMs)/(count-1)*(repeatedFailures-1), minuteMs)
	return cs.runningMs-lastMs <= recentMs && !cs.offsetsStalled(g) && cs.stuckSince(g, max(firstMs, lastMs-recentMs))
}

// stuckSince reports whether a group has had unread records in some partition since the given time, without advancing
// there. A partition without a committed offset counts only if no other offset of the group has moved.
func (cs *clusterState) stuckSince(g *group.Status, sinceMs int64) bool {
	for i, c := range g.Offsets {
		if l := cs.lag(g, i); l.Waiting && max(c.MovedMs, l.OldestMs) <= sinceMs && !unsubscribed(g, c.Topic) {
			return true
		}
	}
	if cs.progressOf(g).movedMs > sinceMs {
		return false
	}
	for topic := range topicsOf(g) {
		for _, p := range cs.partitionsWithOffsets(topic) {
			if _, committed := g.Offset(topic, p.Partition); !committed && p.End > p.Start && !unsubscribed(g, topic) {
				return true
			}
		}
	}
	return len(g.Offsets) == 0 && len(g.Members) == 0 // between two attempts, its topics are unknown
}

// commitsKeepFailing reports whether consumers lose their membership before every commit. It requires a departure,
// because an offset reset in an active group gets the same error.
func (cs *clusterState) commitsKeepFailing(r *incidentGroup) bool {
	return r.Kind == incident.Routine && r.API == kmsg.OffsetCommit &&
		slices.ContainsFunc(cs.groups, func(g group.Status) bool {
			return g.ID == r.Resource.Name &&
				slices.ContainsFunc(g.Departures, func(d group.Departure) bool { return d.ClientID == r.ClientID }) &&
				cs.failsRepeatedly(&g, r.Count, r.First.UnixMilli(), r.Last.UnixMilli())
		})
}

// keepsMissingPolls reports whether members keep exceeding max.poll.interval.ms without progress. It covers the clients
// that then send no commit, which commitsKeepFailing cannot see.
func (cs *clusterState) keepsMissingPolls(g *group.Status) bool {
	overdue := slices.DeleteFunc(slices.Clone(g.Departures), func(d group.Departure) bool {
		return d.Exit != group.Overdue || cs.runningMs-d.AtMs > loopWindowMs
	})
	n := len(overdue)
	return n > 0 && cs.failsRepeatedly(g, int64(n), overdue[0].AtMs, overdue[n-1].AtMs)
}

// withScalingAdvice suggests more consumers only if they could take over some of the lag.
func (cs *clusterState) withScalingAdvice(finding *Finding, g *group.Status) *Finding {
	if g.Kind == group.ShareType {
		return finding.advise("Make its processing faster, or run more consumers.")
	}
	if p, percent := cs.hotPartition(g); p != nil {
		finding.Sentence += printableLine(" The load is skewed: %s gets %.0f %% of the topic's records, and has nearly all "+
			"of the lag.", p.TopicPartition, percent)
		return finding.advise("Only one member can read that partition, so spread the records over more keys, or make "+
			"processing faster. %s", cs.skewAdvice(p))
	}
	if isStable(g) && !slices.ContainsFunc(g.Members, func(m group.MemberStatus) bool { return partitionsOf(m) > 1 }) {
		return finding.advise("Make its processing faster, or add both partitions and consumers; no member has more than " +
			"one partition.")
	}
	return finding.advise("Make its processing faster, or run more consumers; each needs a partition of its own.")
}

// hotPartition returns the partition that has 90 % of a group's lag and three times the mean traffic of the others in
// its topic, with its share of the traffic. It returns nil if there is none.
func (cs *clusterState) hotPartition(g *group.Status) (_ *survey.Partition, percent float64) {
	lag := cs.progressOf(g).Records
	for i, c := range g.Offsets {
		hot := cs.offsets(c.Topic, c.Partition)
		if hot == nil || unsubscribed(g, c.Topic) || 10*cs.lag(g, i).Records < 9*lag {
			continue
		}
		traffic := func(p *survey.Partition) float64 {
			if hot.Rate > 0 {
				return p.Rate
			}
			return float64(p.End - p.Start)
		}
		all, total := cs.partitionsWithOffsets(c.Topic), 0.0
		for _, p := range all {
			total += traffic(p)
		}
		if len(all) > 1 && traffic(hot)*float64(len(all)-1) > 3*(total-traffic(hot)) {
			return hot, 100 * traffic(hot) / total
		}
	}
	return nil, 0
}
