package monitor

import (
	"context"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/unread"
)

var (
	groupLagRecords = ofGroups.gauge("tidemark_group_lag_records",
		"Offsets between a group's commits and the high watermarks.", "group")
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
		"Committed offsets whose lag this scrape could not measure, for lack of time or because the partition "+
			"is offline.")
)

// lag is how far a group is from the high watermarks of some partitions.
type lag struct {
	records, seconds float64
	partial          bool // a partition could not be measured, so the values are lower bounds
}

func (l lag) plus(other lag) lag {
	return lag{l.records + other.records, max(l.seconds, other.seconds), l.partial || other.partial}
}

// addTo leaves out a lower bound of 0, which would pass for a group that has caught up.
func (l lag) addTo(s *samples, records, seconds *metric, labels ...string) {
	if l.records > 0 || !l.partial {
		s.add(records, l.records, labels...)
	}
	if l.seconds > 0 || !l.partial {
		s.add(seconds, l.seconds, labels...)
	}
}

// position is a committed offset in one incarnation of a partition.
type position struct {
	topicID   kafka.UUID
	partition int32
	offset    int64
}

// lagScrape measures the lag of all groups once. It keeps the records that it finds for the next scrape, so a group
// that stands still costs no read, and work that exceeds the time of one scrape continues in the next.
type lagScrape struct {
	*Node
	found      map[position]unread.Record
	unmeasured int
}

func (n *Node) readLag(ctx context.Context, totals, groups, groupTopics *samples, all []group.Census) {
	s := lagScrape{Node: n, found: map[position]unread.Record{}}
	var total lag
	for _, g := range all {
		if g.Kind == group.ShareType { // it commits no offsets, so it would pass for a group that has caught up
			continue
		}
		var ofGroup lag
		for topic, l := range s.byTopic(ctx, g.Positions) {
			l.addTo(groupTopics, groupTopicLagRecords, groupTopicLagSeconds, g.ID, topic)
			ofGroup = ofGroup.plus(l)
		}
		ofGroup.addTo(groups, groupLagRecords, groupLagSeconds, g.ID)
		total = total.plus(ofGroup)
	}
	n.unread = s.found
	total.addTo(totals, totalLagRecords, maxLagSeconds)
	totals.add(lagUnmeasured, float64(s.unmeasured))
}

func (s *lagScrape) byTopic(ctx context.Context, positions []group.Position) map[string]lag {
	topics := map[string]lag{}
	for _, at := range positions {
		if at.Offset < 0 {
			continue
		}
		l, err := s.measure(ctx, at)
		if l.partial = l.partial || err != nil; l.partial {
			s.unmeasured++
		}
		topics[at.Topic] = topics[at.Topic].plus(l)
	}
	return topics
}

// measure returns the lag in one partition. If only the read fails, it returns the lag in records with the error.
func (s *lagScrape) measure(ctx context.Context, at group.Position) (lag, error) {
	p, err := s.Replicas.Partition(at.Topic, at.Partition)
	if s.PartitionsElsewhere && (err != nil || !slices.Contains(p.State().ISR, s.ID)) {
		return lag{partial: true}, nil
	}
	if err != nil {
		return lag{}, err
	}
	log, err := p.Log()
	hw := p.HighWatermark()
	if err != nil || at.Offset >= hw {
		return lag{}, err
	}
	l := lag{records: float64(hw - at.Offset)}
	first, err := s.firstUnread(ctx, log, position{p.TopicID, p.ID, max(at.Offset, log.StartOffset())}, hw)
	if first.Found && first.Timestamp >= 0 {
		l.seconds = float64(max(0, s.Clock().UnixMilli()-first.Timestamp)) / 1000
	}
	return l, err
}

func (s *lagScrape) firstUnread(ctx context.Context, log *commitlog.Log, at position, hw int64) (unread.Record, error) {
	r, known := s.found[at]
	if !known {
		r, known = s.unread[at]
	}
	if !known {
		r.Offset = at.offset
	}
	stable := log.LastStableOffset(hw)
	var err error
	if !r.Found {
		r, err = unread.Next(ctx, &log.Reader, r.Offset, hw, s.Memory)
	}
	kept := r
	kept.Found = r.Found && r.Offset < stable // an open transaction may still be aborted
	s.found[at] = kept
	return r, err
}
