package why

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/indexstats"
)

// These rules find why a topic holds more or fewer records than its owner expects.

// overrides reports whether a topic has its own value for a config.
func (cs *clusterState) overrides(topic, key string) bool {
	_, set := cs.image.Config(metadata.TopicConfigs(topic)).Map()[key]
	return set
}

// eachPartitionWithOffsets applies a check to the partitions whose offsets are known.
func eachPartitionWithOffsets(check func(*clusterState, *survey.Partition) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, topic := range cs.topicNames() {
			for _, p := range cs.partitionsWithOffsets(topic) {
				if finding := check(cs, p); finding != nil {
					add(finding.forPartition(p.Topic, p.Partition))
				}
			}
		}
	}
}

// oldTimestamps reports records that retention deletes early because their timestamps are too old, typically because
// the producer sends seconds instead of milliseconds.
func oldTimestamps(cs *clusterState, p *survey.Partition) *Finding {
	ms, early := p.NewestMs, p.DeletedEarly.AtMs > 0 && cs.runningMs-p.DeletedEarly.AtMs < dayMs
	if ms == 0 && early {
		ms = p.DeletedEarly.Timestamp
	}
	const keep = "To keep the records that are already written, set retention.ms=-1."
	switch unit, _ := human.GuessUnit(ms); {
	case p.RetentionMs == 0 || p.RetentionMs >= foreverMs:
	case unit == time.Second && ms > 1e9: // as seconds, a smaller number would be before 2001
		return newFinding(Warning, "retention.ms deletes the records of %s-%d at once, because their timestamps, such as "+
			"%d, are in seconds and are therefore read as dates in 1970.", p.Topic, p.Partition, ms).
			advise("Make the producer send milliseconds. " + keep + " " + indexstats.AppendTimeAdvice)
	case early:
		finding := newFinding(Note, "retention.ms has deleted records of %s-%d soon after their arrival, because they were "+
			"dated %s in the past.", p.Topic, p.Partition,
			numFmt.Span(p.DeletedEarly.AtMs-p.DeletedEarly.Timestamp)).
			advise("For late events or a backfill, raise retention.ms above their age. Otherwise correct the producer's " +
				"clock. " + keep)
		finding.prominent = true
		return finding
	}
	return nil
}

// retentionWaits explains why a log still has records that are older than retention.ms. Either the first segment also
// has newer records, or it has expired and the next retention check has not run yet.
func retentionWaits(cs *clusterState, p *partition) *Finding {
	first := p.Segments[0]
	dueMs := first.LargestTimestamp + p.config.RetentionMs - cs.nowMs
	if !p.expiresByTime() || p.tiered || p.FirstMs < 0 || cs.nowMs-p.FirstMs <= p.config.RetentionMs {
		return nil
	}
	if dueMs <= 0 {
		return awaitsCheck(cs, p, -dueMs)
	}
	expiredMs := cs.nowMs - p.config.RetentionMs
	lookup := cs.toolCommand("kafka-get-offsets").
		Flag("--topic-partitions", fmt.Sprintf("%s:%d", regexp.QuoteMeta(p.Topic), p.Partition)).Flag("--time", expiredMs)
	if markersAhead(cs, p) != nil {
		lookup = cs.findCommand(p, human.TimeArgument(expiredMs))
	}
	return newFinding(Note, "%s still has records that are %s old, because retention.ms deletes whole segments, and the "+
		"newest record of the first one expires only in %s.", p, numFmt.Span(cs.nowMs-p.FirstMs), numFmt.Span(dueMs)).
		advise("A lower segment.ms or segment.bytes keeps further writes from extending that time, but cannot shorten it.").
		recommend(suggest("To hide the expired records from consumers now, run kafka-delete-records with the offset that "+
			"this prints. That deletes all earlier records, but their bytes stay on the disk with the segment:", lookup))
}

// awaitsCheck reports an expired first segment that is waiting for the next retention check.
func awaitsCheck(cs *clusterState, p *partition, expiredMs int64) *Finding {
	if cs.readOnly || p.Segments[0].LargestTimestamp <= 0 || cs.stalled[p.TopicPartition] {
		return nil
	}
	return newFinding(Note, "%s still has a segment that expired %s ago, because a broker deletes such segments only at "+
		"its next check.", p, numFmt.Span(expiredMs)).
		advise("Wait for log.retention.check.interval.ms, five minutes by default; changing it needs a restart. If the " +
			"segment is still there after a check, look for errors in the broker's log.")
}

func sizeLimit(cs *clusterState, p *partition) *Finding {
	c := p.config
	if !c.CleanupPolicy.Delete() || c.RetentionBytes < 0 || p.Start == 0 || p.SizeBytes < c.RetentionBytes ||
		p.FirstMs < 0 || c.RetentionMs >= 0 && cs.nowMs-p.FirstMs >= c.RetentionMs {
		return nil
	}
	return newFinding(Note, "%s retains only the last %s, because retention.bytes limits each partition to %s, "+
		"regardless of retention.ms.", p, numFmt.Span(cs.nowMs-p.FirstMs), size(c.RetentionBytes)).
		advise("To keep records longer, raise retention.bytes.")
}

// largest returns the largest partition if it has three times the mean size of the others, or else nil.
func largest(all []*survey.Partition) (top *survey.Partition) {
	var bytes int64
	for _, p := range all {
		bytes += p.Bytes
		if top == nil || p.Bytes > top.Bytes {
			top = p
		}
	}
	if len(all) < 2 || top.Bytes*int64(len(all)-1) <= 3*(bytes-top.Bytes) {
		return nil
	}
	return top
}

func skewedPartitions(cs *clusterState, add func(*Finding)) {
	for _, topic := range cs.topicNames() {
		if p := largest(cs.partitionsWithOffsets(topic)); p != nil && p.Bytes >= 1<<20 {
			add(newFinding(Note, "%s-%d holds %s, more than three times the mean of the other partitions.",
				topic, p.Partition, size(p.Bytes)).
				advise("%s", cs.skewAdvice(p)).forPartition(topic, p.Partition))
		}
	}
}

func (cs *clusterState) skewAdvice(p *survey.Partition) string {
	if p.Topic != kafka.OffsetsTopic {
		return "Look for a frequent key with tidemark log cat, or for a producer that chooses its partition. Adding " +
			"partitions or brokers does not spread the records of one key."
	}
	const advice = "All commits of a group go to one partition, so let the busiest group there commit less often."
	if cs.survey == nil {
		return advice
	}
	var stored []*group.Status
	for i := range cs.survey.Groups {
		if g := &cs.survey.Groups[i].Status; len(g.Offsets) > 0 && survey.OffsetsPartition(cs.image, g.ID) == p.Partition {
			stored = append(stored, g)
		}
	}
	if len(stored) == 0 {
		return advice
	}
	slices.SortStableFunc(stored, func(a, b *group.Status) int { return len(b.Offsets) - len(a.Offsets) })
	var names []string
	for _, g := range stored[:min(len(stored), fewNames)] {
		names = append(names, fmt.Sprintf("%q (%s)", g.ID, numFmt.Count(int64(len(g.Offsets)), "offset")))
	}
	return fmt.Sprintf("%s It stores %s, the largest first: %s.", advice, numFmt.Count(int64(len(stored)), "group"),
		human.List(names))
}
