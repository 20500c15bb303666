package why

import (
	"fmt"
	"slices"

	"tidemark/internal/kafka"
)

// These rules find bytes that compaction does not remove.

// dirtyStats is the cleaner's view of the inactive segments.
type dirtyStats struct {
	clean, dirty int64 // bytes
	cleanable    int64 // the dirty bytes that min.compaction.lag.ms does not protect
	oldestMs     int64 // the largest timestamp of the first dirty segment
	dueMs        int64 // time by which the dirty ratio exceeded the minimum; 0 if it has not
}

func (d dirtyStats) ratio() float64 { return float64(d.cleanable) / float64(d.clean+d.cleanable) }

// dirtyStatsOf repeats the cleaner's calculation. It returns zero if the log is not compacted, or if the cleaner's
// progress is unknown. The first segment that min.compaction.lag.ms protects also protects all later ones.
func (cs *clusterState) dirtyStatsOf(p *partition) (d dirtyStats) {
	if !p.config.CleanupPolicy.Compact() || p.cleanedTo < 0 {
		return d
	}
	lagMs, protected := p.config.MinCompactionLagMs, false
	for i, s := range p.Segments[:len(p.Segments)-1] {
		if s.NextOffset <= p.cleanedTo {
			d.clean += s.SizeBytes
			continue
		}
		if d.dirty == 0 {
			d.oldestMs = s.LargestTimestamp
		}
		d.dirty += s.SizeBytes
		if protected = protected || lagMs > 0 && cs.runningMs-s.LargestTimestamp < lagMs; protected {
			continue
		}
		d.cleanable += s.SizeBytes
		if d.dueMs == 0 && d.ratio() > p.config.MinCleanableDirtyRatio {
			// The next segment's modification time is an upper bound for when this one rolled.
			d.dueMs = max(p.Segments[i+1].LastModified.UnixMilli(), s.LargestTimestamp+lagMs)
		}
	}
	return d
}

// slowCleaner multiplies clusterState.minDurationMs for the cleaner, which compacts only one log at a time.
const slowCleaner = 30

func stuckCleaner(cs *clusterState, p *partition) *Finding {
	d := cs.dirtyStatsOf(p)
	if d.dirty == 0 {
		return nil
	}
	reason, advice := cs.cleanerObstacle(p, d)
	if reason == "" {
		return nil
	}
	finding := cs.wastedSpaceFinding(d.dirty, "%s of %s remain uncompacted because %s.", size(d.dirty), p,
		reason).recommend(advice...)
	finding.Severity = Warning // the problem will not resolve itself
	awaitsTransaction := p.OpenTxn != nil && p.uncleanable == nil && p.CorruptAt < 0 && cs.withinTimeout(p)
	finding.prominent = true
	if awaitsTransaction || p.cleanerOff && p.Topic != kafka.OffsetsTopic {
		finding.asNote()
	}
	return finding
}

const enableCleanerAdvice = "Set log.cleaner.enable=true and log.cleaner.threads to at least 1, and restart the broker."

// cleanerObstacle returns the first reason why the dirty segments are not compacted, or "" if there is none.
func (cs *clusterState) cleanerObstacle(p *partition, d dirtyStats) (reason string, advice []adviceStep) {
	inactive := func(offset int64) bool { return offset < p.activeSegment().BaseOffset }
	switch {
	case p.cleanerOff:
		return "the log cleaner is disabled", []adviceStep{say(enableCleanerAdvice)}
	case p.uncleanable != nil:
		return fmt.Sprintf("the log cleaner failed (%v)", p.uncleanable),
			[]adviceStep{say("Fix that error and restart the broker.")}
	case p.OpenTxn != nil && inactive(p.OpenTxn.FirstOffset):
		return cs.overdueTxn(p)
	case len(p.Missing) > 0:
		return "segment files are missing", cs.repairAdvice(p, p.Missing[0].First)
	case p.CorruptAt >= p.cleanedTo && inactive(p.CorruptAt):
		return fmt.Sprintf("the batch at offset %d is corrupt", p.CorruptAt), cs.repairAdvice(p, p.CorruptAt)
	case p.Future != nil && inactive(p.Future.Offset) && d.cleanable < d.dirty:
		return fmt.Sprintf("min.compaction.lag.ms waits for the future timestamp at offset %d", p.Future.Offset),
			[]adviceStep{say(clockAdvice + "; set min.compaction.lag.ms=0 until the log is compacted, which deletes all " +
				"older values.")}
	case d.dueMs > 0 && (cs.runningMs-d.dueMs)/slowCleaner >= cs.minDurationMs:
		return "the cleaner has not finished a round that was due " + numFmt.Span(cs.runningMs-d.dueMs) + " earlier",
			[]adviceStep{say("Look for its errors in the broker's log, and check log.cleaner.enable, log.cleaner.threads and " +
				"log.cleaner.io.max.bytes.per.second.")}
	}
	return "", nil
}

// delayedExpiry names the replicas for which the cleaner keeps overdue tombstones and markers.
func delayedExpiry(_ *clusterState, p *partition) *Finding {
	if !p.expiryDelayed || p.state == nil || !p.config.CleanupPolicy.Compact() {
		return nil
	}
	behind := slices.DeleteFunc(slices.Clone(p.state.Replicas), func(id int32) bool {
		return slices.Contains(p.state.ISR, id)
	})
	if len(behind) == 0 {
		return nil
	}
	return newFinding(Warning, "%s keeps tombstones or transaction markers beyond delete.retention.ms, because it is "+
		"out of sync on %s.", p, formatIDs("broker", behind)).
		advise("They expire once every replica is in sync, so start any stopped broker and let it catch up. If a broker " +
			"will not return, move its replicas with tidemark cluster decommission or kafka-reassign-partitions. A " +
			"broker that restarts meanwhile keeps them until new writes trigger a compaction.")
}

// dirtyRatio reports a log whose dirty ratio is too low for compaction. It warns if the log has waited for twice the
// default segment.ms, unless the ratio was raised deliberately.
func dirtyRatio(cs *clusterState, p *partition) *Finding {
	const defaultRatio, longMs = 0.5, 14 * dayMs
	d := cs.dirtyStatsOf(p)
	if d.cleanable == 0 || d.dueMs > 0 || p.config.MaxCompactionLagMs < foreverMs {
		return nil
	}
	finding := cs.scaleSeverityToTopic(p, cs.wastedSpaceFinding(d.cleanable,
		"%s of %s remain uncompacted because its dirty "+
			"ratio, %.2f, does not exceed min.cleanable.dirty.ratio=%g.", size(d.cleanable), p, d.ratio(),
		p.config.MinCleanableDirtyRatio)).
		recommend(cs.compactionLagAdvice(p, p.compactionLag(cs.nowMs-d.oldestMs))...)
	if p.keysDiffer() {
		finding.advise("A lower ratio helps only if keys repeat, and its oldest %d records have %d keys. "+keysAdvice,
			p.Keys.Records, p.Keys.Keys)
	}
	if p.config.MinCleanableDirtyRatio > defaultRatio || cs.runningMs-d.oldestMs < longMs {
		finding.Severity = Note
	}
	return finding
}

func uncompactedOffsets(cs *clusterState, p *partition) *Finding {
	if p.Topic != kafka.OffsetsTopic || p.SizeBytes == 0 {
		return nil
	}
	if cs.image.Topic(p.Topic) != nil && !p.config.CleanupPolicy.Compact() && !cs.readOnly {
		finding := cs.wastedSpaceFinding(p.SizeBytes, "%s keeps every commit, %s so far, because its cleanup.policy lacks "+
			"compact.", p, size(p.SizeBytes)).
			recommend(suggest("Turn compaction on:", cs.setTopicConfigs(p.Topic, "cleanup.policy=compact")))
		finding.Severity = Warning
		return finding
	}
	if finding := stuckCleaner(cs, p); finding != nil {
		return finding
	}
	return dirtyRatio(cs, p)
}
