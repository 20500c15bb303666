package why

import (
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
)

// These rules find what makes a lookup read much more than one index interval, or give an unexpected result.
//
// Where the time index has a gap, Kafka scans the log and Tidemark uses the segment's timestamp summary. A rule warns
// of such a scan unless only Tidemark serves the partition. Because that may be unknown, the message mentions Kafka
// explicitly.

const longScanBytes = indexstats.LongScan

// worst returns the sample with the highest measure.
func worst(p *partition, measure func(inspect.SegmentSample) int64) (found inspect.SegmentSample) {
	for _, s := range p.Samples {
		if measure(s) > measure(found) {
			found = s
		}
	}
	return found
}

func futureRecord(cs *clusterState, p *partition) *Finding {
	if p.Future == nil {
		return nil
	}
	origin := ""
	if p.FutureProducer != "" {
		origin = "; it comes from " + p.FutureProducer
	}
	advice := []adviceStep{futureRecordAdvice(p)}
	if !p.onlyTidemark {
		advice = append(advice, say("Kafka scans the rest of its segment for each lookup there; Tidemark does not."))
	}
	return newFinding(Warning, "No timestamp lookup gets past offset %d of %s because that record is dated %s in the "+
		"future%s.", p.Future.Offset, p, numFmt.Span(p.Future.Timestamp-cs.nowMs), origin).recommend(advice...)
}

func noTimestamps(_ *clusterState, p *partition) *Finding {
	s := worst(p, func(s inspect.SegmentSample) int64 { return s.UntimedBytes })
	if s.UntimedBytes == 0 {
		return nil
	}
	return newFinding(warnIf(s.UntimedBytes > s.Bytes/2), "Timestamp lookups skip at least %s of %s, in segment %d, "+
		"because those records have no timestamp.", size(s.UntimedBytes), p, s.BaseOffset).
		advise("Find them by offset. For new records, upgrade the producer. " + indexstats.AppendTimeAdvice)
}

func missingIndex(_ *clusterState, p *partition) *Finding {
	if len(p.MissingIndexes) == 0 {
		return nil
	}
	return newFinding(Warning, "A lookup in %s may have to read a whole segment because it lacks %s, starting with %s.",
		p, numFmt.Count(int64(len(p.MissingIndexes)), "index file"), p.MissingIndexes[0]).
		recommend(suggest("Tidemark rebuilds an index when it next opens the segment. Without a broker, preview a "+
			"repair, and add --apply if it only rebuilds indexes:", shell.Tidemark("log repair").Paths(p.dir)))
}

func lateRun(p *partition) indexstats.LateRun {
	return worst(p, func(s inspect.SegmentSample) int64 { return s.Late.Bytes }).Late
}

func outOfOrder(_ *clusterState, p *partition) *Finding {
	run := lateRun(p)
	if run.Bytes < longScanBytes || p.onlyTidemark || p.Future != nil && run.After >= p.Future.Offset {
		return nil
	}
	return newFinding(Warning, "In %s, records after offset %d are up to %s older than that one (at least %s). A lookup "+
		"for their timestamps therefore returns an earlier offset, and for a later time Kafka scans them all. Tidemark "+
		"skips them without a scan.", p, run.After, numFmt.Span(run.ByMs), size(run.Bytes)).advise("%s", run.Fix())
}

// markersAhead reports transaction markers that are much newer than the records around them. The finding is only a
// note, because that is normal for an application that is catching up.
func markersAhead(cs *clusterState, p *partition) *Finding {
	run := worst(p, func(s inspect.SegmentSample) int64 { return s.BehindMarkers.Bytes }).BehindMarkers
	if run.Bytes == 0 {
		return nil
	}
	return newFinding(Note, "In %s, records after offset %d are up to %s older than the transaction markers between "+
		"them, which have the broker's time. A lookup or a reset to their timestamps therefore stops at an earlier marker.",
		p, run.After, numFmt.Span(run.ByMs)).
		advise("This is normal while a transactional application processes old records.").
		recommend(suggest("To replay from a time, such as an hour ago, reset the group to the offset of the first "+
			"matching record, which this prints:", cs.findCommand(p, "-1h")))
}

// findCommand looks up a time. Unlike kafka-get-offsets, it also says where the records after a marker begin.
func (cs *clusterState) findCommand(p *partition, at string) shell.Command {
	return cs.toolCommand("log find").Flag("--topic", p.Topic).Flag("--partition", p.Partition).Flag("--time", at)
}

func deletedTimestamp(_ *clusterState, p *partition) *Finding {
	s := worst(p, func(s inspect.SegmentSample) int64 { return s.BehindDeleted.Bytes })
	run := s.BehindDeleted
	if run.Bytes < longScanBytes || p.onlyTidemark {
		return nil
	}
	return newFinding(Warning, "Kafka's timestamp lookups can scan %s or more of %s, because "+
		"the time index still holds the deleted offset %d, which is up to %s newer than the records after it.",
		size(run.Bytes), p, run.After, numFmt.Span(run.ByMs)).
		advise("That ends when all of segment %d is deleted. Tidemark needs no such scan.", s.BaseOffset)
}

// missingSummary reports a large segment whose first lookup must build a timestamp summary. The finding is only a note,
// because that happens just once. It skips read-only brokers and small segments, whose summaries may exist only in
// memory.
func missingSummary(cs *clusterState, p *partition) *Finding {
	const largeBytes = 8 << 20
	s := worst(p, func(s inspect.SegmentSample) int64 {
		if max(s.Late.Bytes, s.BehindDeleted.Bytes, s.IndexInterval) < longScanBytes {
			return 0
		}
		return s.UnsummarizedBytes
	})
	if !p.onlyTidemark || cs.readOnly || s.UnsummarizedBytes < largeBytes {
		return nil
	}
	return newFinding(Note, "The first timestamp lookup in segment %d of %s may read the batch headers of all its %s, "+
		"because its time index has gaps and it has no timestamp summary yet.", s.BaseOffset, p, size(s.UnsummarizedBytes)).
		recommend(suggest("The broker builds the summary in the background, after that lookup or during the scrub. "+
			"Without a broker, run:",
			shell.Tidemark("log summarize --apply").Paths(p.dir)))
}

// indexStats combines the measurement of the indexes with the sampled batches.
func (p *partition) indexStats() indexstats.Stats {
	stats := p.Indexes
	stats.SetResidency(p.IndexCache)
	sparsest := worst(p, func(s inspect.SegmentSample) int64 { return s.IndexInterval })
	stats.Batches = &indexstats.Batches{Unindexed: sparsest.IndexInterval, UnindexedIn: sparsest.BaseOffset,
		TypicalBytes: worst(p, func(s inspect.SegmentSample) int64 { return s.TypicalBatch }).TypicalBatch}
	return stats
}

// indexAdvice returns the rule that reports one cause of package indexstats. Most are notes, because someone has chosen
// the configs and the batch size, and unused indexes are routinely evicted from the page cache.
func indexAdvice(cause string) []rule {
	return []rule{eachPartition(func(cs *clusterState, p *partition) *Finding {
		for _, a := range p.indexStats().Advice(p.String(), p.onlyTidemark) {
			switch {
			case a.Cause != cause:
			case a.Configs != "":
				return newFinding(Note, "%s", a.Problem).
					recommend(say(a.Fix), suggest("To change the config, run:", cs.setTopicConfigs(p.Topic, a.Configs)))
			case cause == indexstats.SparseIndex:
				return newFinding(Warning, "%s", a.Problem).recommend(say(a.Fix), suggest("Preview the repair, and add "+
					"--apply if it only rebuilds indexes:", shell.Tidemark("log repair").Paths(p.dir)))
			default:
				return newFinding(Note, "%s", a.Problem).recommend(say(a.Fix))
			}
		}
		return nil
	})}
}
