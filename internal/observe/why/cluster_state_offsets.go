package why

import (
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
)

// These methods return the same facts whether the source is a survey, a running cluster or a directory.

// offsets returns the offsets, size and newest timestamp of a partition, or nil if they are unknown. For a directory,
// the rate is unknown and the log end offset is used as the high watermark.
func (cs *clusterState) offsets(topic string, index int32) *survey.Partition {
	if cs.survey != nil {
		if p := cs.survey.Partitions[kafka.TopicPartition{Topic: topic, Partition: index}]; p != nil && p.Offline == "" {
			return p
		}
		return nil
	}
	p := cs.partition(topic, index)
	if p == nil {
		return nil
	}
	stored := &survey.Partition{TopicPartition: p.TopicPartition, Start: p.Start, Stable: p.End, HighWatermark: p.End,
		End: p.End, Bytes: p.SizeBytes, Retention: survey.RetentionOf(p.config), LastDataMs: p.LastDataMs}
	if p.OpenTxn != nil {
		stored.Stable = p.OpenTxn.FirstOffset
	}
	for _, s := range slices.Backward(p.Segments) {
		if s.SizeBytes > 0 {
			stored.NewestMs = max(s.LargestTimestamp, 0)
			break
		}
	}
	return stored
}

// lag returns the lag of g.Offsets[i].
func (cs *clusterState) lag(g *group.Status, i int) survey.Lag {
	l := cs.measuredLag(g, i)
	switch {
	case l.Deleted == 0:
	case cs.startIsLocal(g.Offsets[i].Topic):
		return l.WithUnknownStart()
	case cs.mayHaveTransactions():
		return l.WithTransactions()
	}
	return l
}

func (cs *clusterState) measuredLag(g *group.Status, i int) survey.Lag {
	c := g.Offsets[i]
	if cs.survey != nil {
		if measured := cs.survey.Group(g.ID); measured != nil && i < len(measured.Lags) {
			return measured.Lags[i]
		}
		return survey.Lag{Partial: true}
	}
	p := cs.partition(c.Topic, c.Partition)
	if p == nil {
		return survey.Lag{Partial: true}
	}
	l := survey.NewLag(c.Offset, p.Start, p.End)
	l.NoTransactions = p.NoTransactions
	if next, waiting := p.Next[c.Offset]; waiting {
		return l.WithOldest(next.Timestamp)
	}
	return l
}

// startIsLocal reports whether a topic may have remote records below the start offsets that a directory shows.
func (cs *clusterState) startIsLocal(topic string) bool {
	return (cs.survey == nil || cs.readOnly) && survey.IsTiered(cs.image, topic)
}
