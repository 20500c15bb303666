package why

import (
	"cmp"
	"fmt"
	"slices"

	"tidemark/internal/observe/survey"
	"tidemark/internal/storage/tier"
)

// These rules find problems between a broker and its object storage. They see only errors that the brokers have
// encountered. Brokers without tiered storage report none.

// failedReadMs is how long a failed read is reported. A client that is still affected retries well within that time.
const failedReadMs = 5 * minuteMs

const storeAdvice = "Check that object storage is available, and check its address, credentials and permissions in " +
	"the broker's rsm.config.storage settings."

// eachTieringTask applies a check to the tiering task of each partition.
func eachTieringTask(check func(*clusterState, *node, *survey.TieringTask) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, n := range cs.nodes {
			for i := 0; n.Tiers != nil && i < len(n.Tiers.Tasks); i++ {
				t := &n.Tiers.Tasks[i]
				if finding := check(cs, n, t); finding != nil {
					add(cs.withBroker(finding, n.ID).forPartition(t.Topic, t.Partition))
				}
			}
		}
	}
}

func behindBucket(_ *clusterState, _ *node, t *survey.TieringTask) *Finding {
	if t.Blocked.What == "" {
		return nil
	}
	return newFinding(Error, "%s-%d rejects writes, so that no offset is used twice: %s.", t.Topic, t.Partition,
		t.Blocked.What).advise("%s", t.Blocked.Advice)
}

func otherBucketOwner(_ *clusterState, _ *node, t *survey.TieringTask) *Finding {
	if t.OtherOwner.What == "" || t.Blocked.What != "" {
		return nil
	}
	return newFinding(Error, "The remote segments of %s-%d have another owner, so this cluster deletes none of them: %s.",
		t.Topic, t.Partition, t.OtherOwner.What).advise("%s", t.OtherOwner.Advice)
}

func remoteMetadataLost(cs *clusterState, _ *node, t *survey.TieringTask) *Finding {
	if t.LostFrom >= t.LostTo {
		return nil
	}
	return newFinding(Error, "Offsets %d to %d of %s-%d cannot be read: they are no longer local, and %s does not list "+
		"their remote segments. No remote segments are deleted in the meantime.", t.LostFrom, t.LostTo-1, t.Topic,
		t.Partition,
		tier.MetadataTopic).
		recommend(suggest("Rebuild the remote log metadata from object storage. Preview that with the broker's config "+
			"file, then add --apply:",
			cs.toolCommand("log repair --config server.properties").Flag("--topic", t.Topic)))
}

func remoteMetadataUnreadable(cs *clusterState, n *node) *Finding {
	if n.Tiers == nil || n.Tiers.MetadataProblem == "" || !cs.lastedLongEnough(n.StartedMs) {
		return nil
	}
	var topics []string
	var hidden int64
	for _, t := range n.Tiers.Tasks {
		if t.Unknown {
			topics = append(topics, t.Topic)
			if p := cs.offsets(t.Topic, t.Partition); p != nil && p.RemoteOffsets > 0 {
				hidden++
			}
		}
	}
	effect := "Until it can, local segments are not deleted and may fill the disk."
	if hidden > 0 {
		effect = fmt.Sprintf("The remote records of %s cannot be read, and local segments are not deleted.",
			numFmt.Count(hidden, "partition"))
	}
	advice := "Bring all partitions of " + tier.MetadataTopic + " back into service; kafka-topics shows them."
	if cs.image.Topic(tier.MetadataTopic) == nil {
		advice = "The broker's log says why it cannot create the topic. With fewer brokers than replicas, lower " +
			"rlmm.config.remote.log.metadata.topic.replication.factor and .min.isr."
	}
	return newFinding(errorIf(hidden > 0), "Broker %d cannot read the remote log metadata (%s). %s", n.ID,
		n.Tiers.MetadataProblem, effect).advise("%s", advice).forTopics(topics...)
}

func remoteMetadataExpires(cs *clusterState, add func(*Finding)) {
	var topics []string
	for _, n := range cs.nodes {
		if n.Tiers != nil {
			topics = append(topics, n.Tiers.Outliving...)
		}
	}
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		add(newFinding(Warning, "%s can expire before the remote segments of %s, which then can be neither read nor "+
			"deleted.", tier.MetadataTopic, topic).
			recommend(suggest("Turn its retention off:",
				cs.setTopicConfigs(tier.MetadataTopic, "retention.ms=-1,retention.bytes=-1"))).forPartition(topic, -1))
	}
}

// failedReads reports the reads that failed because an object is missing or, if missing is false, for another reason.
func failedReads(missing bool) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, n := range cs.nodes {
			for i := 0; n.Tiers != nil && i < len(n.Tiers.Reads); i++ {
				if r := &n.Tiers.Reads[i]; r.Missing == missing && cs.nowMs-r.AtMs < failedReadMs {
					add(cs.withBroker(cs.failedRead(r), n.ID).forPartition(r.Topic, r.Partition))
				}
			}
		}
	}
}

func (cs *clusterState) failedRead(r *survey.FailedRead) *Finding {
	agoMs := max(cs.nowMs-r.AtMs, 0)
	finding := newFinding(errorIf(agoMs < minuteMs), "A client could not read remote records of %s-%d %s ago: %s.",
		r.Topic,
		r.Partition, numFmt.Span(agoMs), r.Text)
	if !r.Missing {
		return finding.advise(
			storeAdvice + " Clients retry automatically. If the object is corrupt, restore it from a backup, " +
				"and restart the broker, which remembers the corruption.")
	}
	return finding.advise("Check rsm.config.key.prefix and the bucket's lifecycle rules, and restore the object from a " +
		"backup or an earlier version. If it is permanently lost, run kafka-delete-records with an offset after its " +
		"segment, which deletes all earlier records too.")
}

// failedDownload reports downloads that fail so slowly that the client requests have already timed out.
func failedDownload(cs *clusterState, n *node) *Finding {
	if n.Tiers == nil || n.Tiers.Download.Text == "" ||
		cs.nowMs-n.Tiers.Download.AtMs >= failedReadMs ||
		slices.ContainsFunc(n.Tiers.Reads, func(r survey.FailedRead) bool { return cs.nowMs-r.AtMs < failedReadMs }) {
		return nil
	}
	tiered := slices.DeleteFunc(cs.topicNames(), func(topic string) bool { return !survey.IsTiered(cs.image, topic) })
	return newFinding(Warning, "The last download of broker %d failed %s ago, so remote records may be unavailable: %s.",
		n.ID, numFmt.Span(max(cs.nowMs-n.Tiers.Download.AtMs, 0)), n.Tiers.Download.Text).advise(storeAdvice).
		forTopics(tiered...)
}

func stuckUpload(cs *clusterState, n *node, t *survey.TieringTask) *Finding {
	waiting := fmt.Sprintf("The disk keeps %s in %s until they are uploaded, regardless of local.retention.ms and "+
		"local.retention.bytes.", size(t.UncopiedBytes), numFmt.Count(t.UncopiedSegments, "segment"))
	var finding *Finding
	switch u := t.Upload; {
	case t.Unknown:
		return nil
	case cs.lastedLongEnough(t.Copy.AtMs):
		finding = newFinding(Warning, "Uploading %s-%d to remote storage has failed for %s: %s. %s", t.Topic, t.Partition,
			numFmt.Span(cs.nowMs-t.Copy.AtMs), t.Copy.Text, waiting).
			advise(storeAdvice + " The broker retries automatically; enlarge the disk if it could fill up first.")
	case cs.lastedLongEnough(u.SinceMs) && cs.nowMs-u.SinceMs >= 5*cs.minDurationMs:
		finding = newFinding(Note, "The upload of segment %d of %s-%d has taken %s for %s of %s. %s", u.StartOffset, t.Topic,
			t.Partition, numFmt.Span(cs.nowMs-u.SinceMs), size(u.DoneBytes), size(u.SizeBytes), waiting).
			advise("Check the network connection to object storage, and rsm.config.upload.rate.limit.bytes.per.second.")
		finding.prominent = true
	case cs.lastedLongEnough(n.Tiers.ThrottledMs) && t.UncopiedSegments > 0:
		finding = newFinding(Note, "The quota of broker %d has throttled uploads for %s, including those of %s-%d. %s", n.ID,
			numFmt.Span(cs.nowMs-n.Tiers.ThrottledMs), t.Topic, t.Partition, waiting).
			advise("If these bytes keep growing, raise remote.log.manager.copy.max.bytes.per.second with kafka-configs.")
		finding.prominent = true
	default:
		return nil
	}
	finding.bytes = t.UncopiedBytes
	return finding
}

func stuckRemoteDeletion(cs *clusterState, _ *node, t *survey.TieringTask) *Finding {
	if t.Unknown || !cs.lastedLongEnough(t.Delete.AtMs) {
		return nil
	}
	return newFinding(Warning, "Deleting remote segments of %s-%d has failed for %s: %s.", t.Topic, t.Partition,
		numFmt.Span(cs.nowMs-t.Delete.AtMs), t.Delete.Text).advise(storeAdvice + " The broker retries automatically.")
}

// tierLimits describes the local retention and the upload backlog of a tiered topic.
func (cs *clusterState) tierLimits(topic string, r *survey.Retention) string {
	var uncopied int64
	for _, n := range cs.nodes {
		for i := 0; n.Tiers != nil && i < len(n.Tiers.Tasks); i++ {
			if t := &n.Tiers.Tasks[i]; t.Topic == topic {
				uncopied += t.UncopiedBytes
			}
		}
	}
	text := "tiered, kept locally " + localLimits(r)
	if uncopied > 0 {
		text += ", with " + size(uncopied) + " still to be uploaded"
	}
	return text
}

func localLimits(r *survey.Retention) string {
	var byTime, bySize, joint string
	if r.LocalMs > 0 {
		byTime, joint = "for "+numFmt.Span(r.LocalMs), " and "
	}
	if r.LocalBytes > 0 {
		bySize = joint + "up to " + size(r.LocalBytes) + " per partition"
	}
	return cmp.Or(byTime+bySize, "forever")
}
