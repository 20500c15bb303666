package why

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
)

// These rules find what keeps a consumer from reading its next record.

// defaultBatchBytes is the default of message.max.bytes. Every client can read such a batch with its own defaults.
const defaultBatchBytes = 1<<20 + 12

func (cs *clusterState) repairAdvice(p *partition, offset int64) []adviceStep {
	// The offset makes the broker look there, even if it has restarted since it found the corruption.
	acceptLoss := suggest("If no replica or backup has an intact copy, you can give up only the affected offsets while "+
		"Tidemark is running. This shows what would be lost, and changes nothing:", cs.toolCommand("cluster accept-loss").
		Flag("--topic", p.Topic).Flag("--partition", p.Partition).Flag("--offsets", offset))
	switch {
	case p.awaitedSpace > 0 && p.replicated:
		return []adviceStep{say("The broker repairs it as soon as its disk has enough free space.")}
	case p.repairFailure != "":
		return []adviceStep{
			say("The broker keeps trying to repair it from the other replicas, but " + p.repairFailure + ". Start any " +
				"replica that is down."),
			acceptLoss,
		}
	case p.replicated:
		return []adviceStep{say("A running Tidemark broker repairs it from another replica automatically."), acceptLoss}
	case cs.survey != nil && !cs.readOnly:
		return []adviceStep{suggest("Check the partition. If a single bit is flipped, tidemark log repair can correct it "+
			"while the broker is stopped:", shell.Tidemark("log verify").Paths(p.dir)), acceptLoss}
	}
	return []adviceStep{
		suggest("Check the partition:", shell.Tidemark("log verify").Paths(p.dir)),
		suggest("Then restore it from a backup, or stop the broker and preview a repair. With --apply, this deletes the "+
			"corrupt records from the log:", shell.Tidemark("log repair").Paths(p.dir)),
	}
}

func stuckAtCorruption(cs *clusterState, g *group.Status, c group.Committed, p *partition) *Finding {
	if next := p.Next[c.Offset]; next.Corrupt && !p.isMissing(next.Offset) {
		return newFinding(Error, "Group %q is stuck in %s because the batch at offset %d is corrupt.",
			g.ID, p, next.Offset).recommend(cs.repairAdvice(p, next.Offset)...)
	}
	return nil
}

func corruptBatch(cs *clusterState, p *partition) *Finding {
	if p.CorruptAt < 0 || p.isMissing(p.CorruptAt) {
		return nil
	}
	if p.isCoordinatorState() {
		return newFinding(Error, "No %s that is stored in %s can find a coordinator, because the batch at offset %d is "+
			"corrupt.", coordinated[p.Topic].clients, p, p.CorruptAt).recommend(cs.repairAdvice(p, p.CorruptAt)...)
	}
	return newFinding(Error, "Consumers of %s stop at offset %d because the batch there is corrupt.", p, p.CorruptAt).
		recommend(cs.repairAdvice(p, p.CorruptAt)...)
}

func (p *partition) isMissing(offset int64) bool {
	return slices.ContainsFunc(p.Missing, selfheal.OffsetSpan{First: offset, Last: offset}.Overlaps)
}

func missingSegments(cs *clusterState, p *partition) *Finding {
	if len(p.Missing) == 0 {
		return nil
	}
	f := newFinding(Error, "Consumers of %s stop at offset %d because segment files were removed or shortened, or a "+
		"repair has removed corrupt batches. The offsets %s are missing.", p, p.Missing[0].First,
		selfheal.FormatSpans(p.Missing))
	if p.replicated {
		return f.recommend(cs.repairAdvice(p, p.Missing[0].First)...)
	}
	restore := say("If you have a copy of the files, stop the broker and put them back into " + p.dir + ".")
	if p.state != nil && allLogsLost(p.state) { // accept-loss needs a leader
		return f.recommend(restore, say("With or without them, start it once with --accept-lost-logs, which gives the "+
			"partition a leader again. Then run tidemark why again."))
	}
	return f.recommend(restore,
		suggest("Otherwise give up those offsets while Tidemark is running. This shows what would be lost, and changes "+
			"nothing:", cs.toolCommand("cluster accept-loss").Flag("--topic", p.Topic).Flag("--partition", p.Partition)))
}

// failedLookups reports missing segments as a client sees them, which cannot tell their offsets.
func failedLookups(cs *clusterState, add func(*Finding)) {
	for _, tp := range cs.client.FailedLookups {
		reason := "segment files were removed or shortened"
		if topic := cs.image.Topic(tp.Topic); topic != nil && len(topic.Partition(tp.Partition).Replicas) > 1 {
			reason += ", or a corrupt batch is not yet repaired"
		}
		add(newFinding(Error, "Consumers of %s cannot read all its records, probably because %s: its leader fails "+
			"timestamp lookups with KAFKA_STORAGE_ERROR.", tp, reason).
			recommend(say("Run tidemark why with --admin or DIR for the offsets. If you have a copy of the files, stop the "+
				"broker and put them back."),
				suggest("Otherwise give up those offsets while Tidemark is running. This shows what would be lost, and "+
					"changes nothing:",
					cs.toolCommand("cluster accept-loss").Flag("--topic", tp.Topic).Flag("--partition", tp.Partition))).
			forPartition(tp.Topic, tp.Partition))
	}
}

// overdueTxn describes the oldest open transaction of a partition and how to end it. The description is "" if there is
// none or it started recently. The coordinator's start time takes precedence, because producers may send old
// timestamps.
func (cs *clusterState) overdueTxn(p *partition) (what string, advice []adviceStep) {
	open := p.OpenTxn
	if open == nil {
		return "", nil
	}
	name, sinceMs := fmt.Sprintf("a transaction of producer %d", open.ProducerID), open.FirstMs
	advice = []adviceStep{
		suggest("Wait for the producer to end it, or check whether it hangs:",
			cs.toolCommand("kafka-transactions").Add("find-hanging").Flag("--topic", p.Topic).Flag("--partition", p.Partition)),
		suggest("Only if it is listed, abort it, which discards its records in this partition:",
			cs.toolCommand("kafka-transactions").Add("abort").Flag("--topic", p.Topic).Flag("--partition", p.Partition).
				Flag("--start-offset", open.FirstOffset)),
	}
	timeout := ""
	if t, known := cs.txns[open.ProducerID]; known {
		name = fmt.Sprintf("transaction %q", t.id)
		if t.state == txn.Ongoing {
			sinceMs, timeout = t.startMs, ", with a timeout of "+numFmt.Span(int64(t.timeoutMs))
			advice = []adviceStep{cs.ongoingTxnAdvice(t)}
		}
	}
	if cs.nowMs-sinceMs < cs.minDurationMs {
		return "", nil
	}
	return fmt.Sprintf("%s has been open for %s%s", name, numFmt.Span(cs.nowMs-sinceMs), timeout), advice
}

// withinTimeout reports whether the open transaction of a partition is still within its transaction timeout.
func (cs *clusterState) withinTimeout(p *partition) bool {
	return cs.txns[p.OpenTxn.ProducerID].withinTimeout(cs.nowMs)
}

func (t transaction) withinTimeout(nowMs int64) bool {
	return t.state == txn.Ongoing && nowMs-t.startMs <= int64(t.timeoutMs)
}

func (cs *clusterState) ongoingTxnAdvice(t transaction) adviceStep {
	if t.withinTimeout(cs.nowMs) {
		return say("Wait for the producer to end it; after the timeout, the coordinator aborts it. For shorter waits, " +
			"commit more often.")
	}
	return suggest("Wait for the producer to end it, or abort it, which discards all that it has written:",
		cs.toolCommand("kafka-transactions").Add("forceTerminateTransaction").Flag("--transactionalId", t.id))
}

func openTransaction(cs *clusterState, p *partition) *Finding {
	what, advice := cs.overdueTxn(p)
	if what == "" {
		return nil
	}
	finding := newFinding(Error, "Consumers of %s with read_committed stop at offset %d of %d because %s.",
		p, p.OpenTxn.FirstOffset, p.End, what)
	if p.Topic == kafka.OffsetsTopic {
		if finding = cs.unattributedPending(p, what); finding == nil {
			return nil
		}
	}
	finding.prominent = true
	if cs.withinTimeout(p) {
		finding.asNote()
	}
	return finding.recommend(advice...)
}

const fetchAdvice = "Raise the consumer's max.partition.fetch.bytes, fetch.max.bytes and any limit on the size of a " +
	"response"

// stuckAtLargeBatch reports a group whose next batch may exceed its fetch limit. The evidence is indirect: if large
// batches are common in the topic, a group that was simply stopped is also positioned at one.
func stuckAtLargeBatch(cs *clusterState, g *group.Status, c group.Committed, p *partition) *Finding {
	next := p.Next[c.Offset]
	sinceMs := max(c.MovedMs, next.Timestamp)
	if next.Corrupt || next.BatchBytes <= defaultBatchBytes || !cs.lastedLongEnough(sinceMs) || p.unstable(next.Offset) {
		return nil
	}
	severity := Error
	if len(g.Members) == 0 && p.SizeBytes/(p.End-p.Start) > defaultBatchBytes {
		severity = Note
	}
	return newFinding(severity, "Group %q has been stuck at offset %d of %s for %s: the batch there is %s, probably more "+
		"than its consumer accepts.", g.ID, next.Offset, p, numFmt.Span(cs.runningMs-sinceMs), size(next.BatchBytes)).
		advise(fetchAdvice+" above %d, or move the group past the batch, which skips its records.", next.BatchBytes)
}

// unstable reports whether a consumer with read_committed has to wait for the record at an offset.
func (p *partition) unstable(offset int64) bool {
	return p.OpenTxn != nil && offset >= p.OpenTxn.FirstOffset
}

// ofOldTopic reports whether an offset was committed for an earlier topic of the same name.
func (cs *clusterState) ofOldTopic(c group.Committed) bool {
	topic := cs.image.Topic(c.Topic)
	return topic != nil && c.TopicID != kafka.ZeroUUID && c.TopicID != topic.ID
}

// resetAdvice suggests an offset reset for the given partitions, or for the whole topic if there are none.
func (cs *clusterState) resetAdvice(g *group.Status, topic, position string, partitions ...int32) adviceStep {
	committed := len(partitions) > 0
	var numbers []string
	for _, partition := range partitions {
		_, found := g.Offset(topic, partition)
		committed, numbers = committed && found, append(numbers, fmt.Sprint(partition))
	}
	if len(numbers) > 0 {
		topic += ":" + strings.Join(numbers, ",")
	}
	tool, option := "kafka-consumer-groups", "--topic"
	if g.Kind == group.StreamsType && committed { // kafka-streams-groups rejects a partition without an offset
		tool, option = "kafka-streams-groups", "--input-topic"
	}
	return suggest("Stop the consumers and preview a new position; the group skips all records before it. To set it, "+
		"replace --dry-run with --execute:",
		cs.toolCommand(tool).Add("--reset-offsets").Flag("--group", g.ID).Flag(option, topic).Add(position).Add("--dry-run"))
}

// undeleteAdvice explains how to restore a deleted and recreated topic while its old partition directories still exist.
// A reassigned replica leaves such a directory too, but with the current topic id.
func (cs *clusterState) undeleteAdvice(name string) []adviceStep {
	topic := cs.image.Topic(name)
	if topic == nil || !slices.ContainsFunc(cs.leftovers, func(l leftoverDir) bool {
		return l.Topic == name && l.State == layout.Deleted && l.topicID != kafka.ZeroUUID && l.topicID != topic.ID
	}) {
		return nil
	}
	const soon = " while the deleted topic's records are still on the disk; a running broker soon removes them."
	next := say("Continue once you have them back, or if you do not need them.")
	if cs.isMultiBroker() {
		return []adviceStep{say("Copy the topic's *-delete directories out of the brokers' log directories" + soon +
			" Serve the copies read-only, and write them back with tidemark copy-topic."), next}
	}
	return []adviceStep{suggest("Stop the broker"+soon+" This previews their recovery, and --apply performs it:",
		shell.Tidemark("log undelete --replace").Flag("--topic", name).Paths(cs.logDirs...)), next}
}

func offsetOfOldTopic(cs *clusterState, g *group.Status, c group.Committed, p *partition) *Finding {
	switch {
	case cs.ofOldTopic(c):
		return newFinding(Error, "Group %q has offset %d for %s, but the topic was deleted and recreated after that commit.",
			g.ID, c.Offset, p).recommend(cs.undeleteAdvice(p.Topic)...).
			recommend(cs.resetAdvice(g, p.Topic, "--to-earliest", p.Partition))
	case c.Offset > p.End && !p.mayLag:
		return newFinding(Error, "Group %q has offset %d for %s, which ends at %d: the topic was recreated or has lost "+
			"records.", g.ID, c.Offset, p, p.End).recommend(cs.undeleteAdvice(p.Topic)...).
			recommend(cs.resetAdvice(g, p.Topic, "--to-earliest", p.Partition))
	}
	return nil
}

// stillMissing reports whether an offset was removed within the last day, and the group has not committed a new one.
func (cs *clusterState) stillMissing(g *group.Status, r group.OffsetRemoval) bool {
	_, replaced := g.Offset(r.Topic, r.Partition)
	return !replaced && !unsubscribed(g, r.Topic) && cs.runningMs-r.AtMs < dayMs
}

// removedWithTopic reports offsets that a group lost when their topic was deleted and created again. The evidence is a
// different topic id or, if the offset has no topic id, an offset beyond the end of the log.
func removedWithTopic(cs *clusterState, g *group.Status, r group.OffsetRemoval) *Finding {
	p := cs.partition(r.Topic, r.Partition)
	shrunk := p != nil && !p.mayLag && r.Offset > p.End && r.TopicID == kafka.ZeroUUID
	if r.Expired || g.State == group.Dead.String() && !cs.stillMissing(g, r) || !cs.ofOldTopic(r.Committed) && !shrunk {
		return nil
	}
	return newFinding(warnIf(cs.stillMissing(g, r)), "Group %q lost its offsets for %s %s ago because the topic was "+
		"deleted and recreated.", g.ID, r.Topic, numFmt.Span(cs.nowMs-r.AtMs)).
		recommend(cs.undeleteAdvice(r.Topic)...).
		recommend(cs.resetAdvice(g, r.Topic, "--to-earliest"), say("Otherwise auto.offset.reset decides.")).
		forPartition(r.Topic, -1)
}

func offsetsExpired(cs *clusterState, g *group.Status, r group.OffsetRemoval) *Finding {
	_, restored := g.Offset(r.Topic, r.Partition)
	if cs.image.NumTopics() > 0 && cs.image.Topic(r.Topic) == nil || restored && !r.Expired {
		return nil
	}
	advice := []adviceStep{cs.resetAdvice(g, r.Topic, fmt.Sprint("--to-offset ", r.Offset), r.Partition),
		say(fmt.Sprintf("Its offset was %d in partition %d; any other partitions need a position too.",
			r.Offset, r.Partition))}
	if !r.Expired {
		return newFinding(Note, "The offsets of group %q for %s were removed %s ago, on request or under a shorter "+
			"offsets.retention.minutes.", g.ID, r.Topic, numFmt.Span(cs.nowMs-r.AtMs)).
			recommend(advice...).forPartition(r.Topic, -1)
	}
	return newFinding(warnIf(cs.stillMissing(g, r)), "The offsets of group %q for %s expired %s ago, %s after the last "+
		"commit, so auto.offset.reset decides where it continues.", g.ID, r.Topic, numFmt.Span(cs.nowMs-r.AtMs),
		numFmt.Span(r.AtMs-r.CommitMs)).
		recommend(advice...).recommend(say("To prevent this, raise offsets.retention.minutes and restart the brokers.")).
		forPartition(r.Topic, -1)
}
