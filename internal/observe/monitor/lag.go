package monitor

import (
	"context"
	"iter"
	"slices"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/observe/survey"
)

// The lag in records includes transaction markers and deleted records. The lag in seconds is 0 if only markers and
// aborted records remain. Producers that write old timestamps inflate it, unless the topic uses LogAppendTime. If a
// scrape cannot measure an offset, the group's lag is a lower bound, and is omitted if it would be 0.

var (
	groupLagRecords = ofGroups.gauge("tidemark_group_lag_records",
		"Consumer lag: offsets between a group's committed offsets and the high watermarks.", "group")
	groupLagSeconds = ofGroups.gauge("tidemark_group_lag_seconds",
		"Age of the first unread record, in the partition where it is oldest.", "group")
	groupTopicLagRecords = ofGroups.gauge("tidemark_group_topic_lag_records",
		"A group's lag in records, in one topic.", "group", "topic")
	groupTopicLagSeconds = ofGroups.gauge("tidemark_group_topic_lag_seconds",
		"A group's lag in seconds, in one topic.", "group", "topic")
	totalLagRecords = ofGroups.gauge("tidemark_lag_records",
		"Sum of the lag of all groups.")
	maxLagSeconds = ofGroups.gauge("tidemark_max_lag_seconds",
		"Largest lag of any group.")
	lagUnmeasured = ofGroups.gauge("tidemark_lag_unmeasured_offsets",
		"Committed offsets whose lag this scrape could not measure, for lack of time or because no broker responded for "+
			"the partition. In remote segments, the lag in seconds is only a lower bound.")
)

// readingTime limits how long each broker reads record timestamps to measure the lag for one scrape.
const readingTime = 2 * time.Second

func (n *Node) readLag(ctx context.Context, totals, groups, groupTopics *samples, all []group.Stats) {
	// A share group commits no offsets, so it would appear to be caught up.
	all = slices.DeleteFunc(all, func(g group.Stats) bool { return g.Kind == group.ShareType })
	for i := range all {
		all[i].Positions = slices.DeleteFunc(all[i].Positions, func(at group.Position) bool { return at.Offset < 0 })
	}
	unmeasured, nowMs := 0.0, n.Clock().UnixMilli()
	var total survey.Lag
	for g, lags := range n.lagsOf(ctx, all) {
		var ofGroup survey.Lag
		topics := map[string]survey.Lag{}
		for i, at := range g.Positions {
			ofGroup, topics[at.Topic] = ofGroup.Plus(lags[i]), topics[at.Topic].Plus(lags[i])
			unmeasured += oneIf(lags[i].Partial || lags[i].Undated)
		}
		for topic, l := range topics {
			addLag(groupTopics, l, nowMs, groupTopicLagRecords, groupTopicLagSeconds, g.ID, topic)
		}
		addLag(groups, ofGroup, nowMs, groupLagRecords, groupLagSeconds, g.ID)
		total = total.Plus(ofGroup)
	}
	addLag(totals, total, nowMs, totalLagRecords, maxLagSeconds)
	totals.add(lagUnmeasured, unmeasured)
}

// lagsOf yields each group with the lags of its positions. If memory is short, it measures the groups in batches.
func (n *Node) lagsOf(ctx context.Context, all []group.Stats) iter.Seq2[group.Stats, []survey.Lag] {
	return func(yield func(group.Stats, []survey.Lag) bool) {
		limit := n.Surveyor.MaxPositions()
		for rest := all; len(rest) > 0; {
			var batch [][]group.Position
			for i, size := 0, 0; i < len(rest) && size < limit; i++ {
				batch, size = append(batch, rest[i].Positions), size+len(rest[i].Positions)
			}
			reading := readingTime * time.Duration(len(batch)) / time.Duration(len(all))
			lags := n.Surveyor.Lags(ctx, slices.Concat(batch...), reading)
			for _, positions := range batch {
				if !yield(rest[0], lags[:len(positions)]) {
					return
				}
				rest, lags = rest[1:], lags[len(positions):]
			}
		}
	}
}

// addLag exports a lag. It omits an incomplete measurement of 0, which would make the group appear caught up.
func addLag(s *samples, l survey.Lag, nowMs int64, records, seconds *metric, labels ...string) {
	if l.Records > 0 || !l.Partial {
		s.add(records, float64(l.Records), labels...)
	}
	if age := l.AgeMs(nowMs); age > 0 || !l.Partial && !l.Undated {
		s.add(seconds, float64(age)/1000, labels...)
	}
}
