package why

import (
	"fmt"
	"path/filepath"
	"strings"

	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
)

// These rules find bytes that retention does not delete.

// A retention of at least foreverMs is treated as unlimited.
const foreverMs = 50 * 365 * dayMs

const clockAdvice = "Correct the producer's clock and set message.timestamp.after.max.ms=3600000"

func (p *partition) expiresByTime() bool {
	return p.config.CleanupPolicy.Delete() && p.config.RetentionMs >= 0 && p.config.RetentionMs < foreverMs
}

// scaleSeverityToTopic raises a finding's severity as if it applied to all partitions of the topic, since they share
// their configs.
func (cs *clusterState) scaleSeverityToTopic(p *partition, finding *Finding) *Finding {
	if finding.bytes >= 1<<20 && finding.bytes*int64(len(cs.topics[p.Topic])) >= cs.bytes/100 {
		finding.Severity = Warning
	}
	return finding
}

func futureTimestamp(cs *clusterState, p *partition) *Finding {
	if p.Future == nil || !p.expiresByTime() {
		return nil
	}
	held, overdue := int64(0), false
	for _, s := range p.Segments {
		if s.NextOffset > p.Future.Offset && s.SizeBytes > 0 {
			held += s.SizeBytes
			overdue = overdue || cs.nowMs-min(s.LargestTimestamp, s.LastModified.UnixMilli()) > p.config.RetentionMs
		}
	}
	finding := cs.wastedSpaceFinding(held,
		"retention.ms cannot delete %s of %s because the record at offset %d is dated %s "+
			"in the future.", size(held), p, p.Future.Offset, numFmt.Span(p.Future.Timestamp-cs.nowMs)).
		recommend(futureRecordAdvice(p))
	finding.Severity = warnIf(overdue)
	return finding
}

func noRetention(cs *clusterState, all []*partition) *Finding {
	p, setting := all[0], "neither retention.ms nor retention.bytes limits it"
	switch policy := p.config.CleanupPolicy; {
	case policy.Compact() || p.Topic == kafka.OffsetsTopic:
		return nil
	case p.config.RemoteCopyEnabled():
		return noLocalRetention(cs, all)
	case p.Topic == kafka.ShareStateTopic: // its coordinator prunes it, and a retention limit would lose state
		return nil
	case p.Topic == tier.MetadataTopic: // a retention limit would orphan remote segments
		return nil
	case !policy.Delete():
		setting = "its cleanup.policy is empty"
	case p.expiresByTime() || p.config.RetentionBytes >= 0:
		return nil
	}
	bytes := bytesOf(all)
	if bytes == 0 {
		return nil
	}
	return cs.wastedSpaceFinding(bytes, "Topic %s holds %s and never shrinks because %s.", p.Topic, size(bytes), setting).
		advise("Unless it is an archive, give it cleanup.policy=delete and a retention.ms with kafka-configs; " +
			"that deletes all older records.").asNote()
}

func noLocalRetention(cs *clusterState, all []*partition) *Finding {
	local, bytes := all[0].config.Local(), bytesOf(all)
	if local.RetentionMs >= 0 && local.RetentionMs < foreverMs || local.RetentionBytes >= 0 || bytes == 0 {
		return nil
	}
	return cs.wastedSpaceFinding(bytes, "Topic %s is tiered, but keeps all its %s on the disk too, because neither "+
		"local.retention.ms nor local.retention.bytes limits it.", all[0].Topic, size(bytes)).
		advise("Set one of them with kafka-configs; that deletes only local segments that have been uploaded.").asNote()
}

func bytesOf(all []*partition) (bytes int64) {
	for _, p := range all {
		bytes += p.SizeBytes
	}
	return bytes
}

// suddenGrowth looks for a topic that doubled in size within a recent window, after a history at least five times as
// long. It skips compacted topics, which always look like that because compaction shrinks older data.
func suddenGrowth(cs *clusterState, all []*partition) *Finding {
	for i, window := range inspect.RecentSpans {
		var recent, pastMs int64
		for _, p := range all {
			if p.config.CleanupPolicy.Compact() || p.Future != nil || lateRun(p).Bytes > p.RecentBytes[i]/2 {
				return nil
			}
			recent += p.RecentBytes[i]
			if p.FirstMs >= 0 {
				pastMs = max(pastMs, p.LatestMs-window.Milliseconds()-p.FirstMs)
			}
		}
		if past := bytesOf(all) - recent; recent > past && past > 0 && pastMs >= 5*window.Milliseconds() {
			return cs.wastedSpaceFinding(recent, "Topic %s grew by %s within %s, after only %s in the %s before.", all[0].Topic,
				size(recent), numFmt.Span(window.Milliseconds()), size(past), numFmt.Span(pastMs)).
				advise("Find the producer, and limit it with producer_byte_rate or the topic with retention.bytes, which " +
					"deletes its oldest records.")
		}
	}
	return nil
}

func leftoverDirs(cs *clusterState, add func(*Finding)) {
	for _, l := range cs.leftovers {
		finding := cs.wastedSpaceFinding(l.bytes, "The directory %s of a deleted partition still holds %s.", l.Path,
			size(l.bytes))
		switch {
		case l.State == layout.Stray:
			finding = cs.wastedSpaceFinding(l.bytes,
				"The directory %s holds %s that the cluster does not assign to this broker, "+
					"and retention skips it.", l.Path, size(l.bytes)).
				advise("Check with tidemark log ls that you do not need its records, then remove it; that deletes them " +
					"permanently.")
			finding.Severity = Warning
		case !l.inUse:
			finding.advise("The broker removes it after the next startup; to free the space now, remove it yourself, which " +
				"deletes its records permanently. If the topic was deleted by mistake, tidemark log undelete can restore it.")
		case cs.nowMs-l.renamedMs < 2*cs.minDurationMs: // by default, a replica that has moved is kept for a minute
			continue
		default:
			finding.advise("The broker keeps it for tidemark.deleted.topics.keep.ms, by default six hours, so that the " +
				"topic can be restored. If it stays longer, check its permissions.").asNote()
		}
		add(cs.withBroker(finding, l.broker).forPartition(l.Topic, l.Partition))
	}
}

// cutFiles reports the cut-* files, which hold records that were truncated from a log. The finding is shown by default
// and for each replica, however small the files are, because they can hold personal data.
func cutFiles(cs *clusterState, p *partition) *Finding {
	if p.CutFiles == 0 {
		return nil
	}
	files := numFmt.Count(p.CutFiles, "file")
	if len(p.CutNames) > 0 {
		files += " (" + strings.Join(p.CutNames, ", ") + ")"
	}
	finding := cs.wastedSpaceFinding(p.CutBytes,
		"%s keeps %s that were truncated from its log in %s.", p, size(p.CutBytes), files).
		advise("Remove %s/cut-* once you are sure that you need none of those records; that deletes them permanently. "+
			"Otherwise the broker deletes each file when its records expire, which compaction does not cause.",
			shell.Quote(p.dir))
	for _, name := range p.CutNames {
		finding.Files = append(finding.Files, filepath.Join(p.dir, name))
	}
	finding.prominent = true
	finding.mergeKey = fmt.Sprint(p.broker, " ", p.dir)
	return finding
}

func futureRecordAdvice(p *partition) adviceStep {
	where := ""
	if p.replicated {
		where = " Repeat that on every replica."
	}
	return suggest(clockAdvice+". To remove that record, stop the broker and preview the removal."+where+" With --apply, "+
		"this deletes the record and no other:", shell.Tidemark("log cut").Flag("--offset", p.Future.Offset).Paths(p.dir))
}
