package why

import (
	"cmp"
	"maps"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/serve/incident"
)

// A rule reports each finding through the add callback, which ignores nil.
type rule func(f *clusterState, add func(*Finding))

// cause is a kind of problem with the rules that detect it. The tables of causes list these fields in order.
type cause struct {
	name     string
	headline string // must apply to every finding of these rules
	area     Area
	depth    inputLevel
	rules    []rule
}

// inputLevel says which facts the rules of a cause need. A quick diagnosis reads no logs, and skips the deep
// causes.
type inputLevel bool

const (
	quick inputLevel = true  // the rules need only a cluster survey, and must work without clusterState.partitions
	deep  inputLevel = false // the rules need log contents
)

// causes is ordered by priority among findings of equal severity. The names are documented output.
var causes = []cause{
	{"damaged-batch", "Corrupt record batch", Consumers, deep,
		[]rule{eachOffset(stuckAtCorruption), eachReplica(corruptBatch)}},
	{"missing-segment", "Segment files are missing", Consumers, deep, []rule{eachReplica(missingSegments)}},
	{"repair-needs-space", "Repair is waiting for disk space", Consumers, deep, []rule{eachReplica(repairNeedsSpace)}},
	{"missing-object", "Remote segment is missing from object storage", Consumers, quick, []rule{failedReads(true)}},
	{"remote-read-fails", "Reads from object storage are failing", Consumers, quick,
		[]rule{failedReads(false), eachNode(failedDownload)}},
	{"acl", "Client is not authorized", Consumers, quick, []rule{eachIncident(denied)}},
	{"open-transaction", "Open transaction is blocking consumers", Consumers, deep,
		[]rule{eachPartition(openTransaction), pendingOffsets}},
	{"record-too-large", "Batch may exceed the consumer's fetch limit", Consumers, deep,
		[]rule{eachOffset(stuckAtLargeBatch), eachIncident(refetchesLargeBatch)}},
	{"no-common-assignor", "Consumer has no compatible assignor", Consumers, quick,
		[]rule{eachIncident(noCommonAssignor)}},
	{"streams-not-ready", "Streams group is not ready", Consumers, quick, []rule{eachGroup(streamsNotReady)}},
	{"dead-letter-topic", "DLQ topic cannot be used", Consumers, quick, []rule{eachGroup(deadLetterTopic)}},
	{"dropped-dead-letters", "DLQ records were dropped", Consumers, quick, []rule{eachIncident(droppedDeadLetters)}},
	{"stuck-rebalance", "Rebalance is stuck", Consumers, quick,
		[]rule{eachGroup(stuckRebalance), eachGroup(stuckAssigning)}},
	{"rebalance-loop", "Group keeps rebalancing", Consumers, quick, []rule{eachGroup(rebalanceLoop)}},
	{"stale-static-member", "Inactive static member still owns partitions", Consumers, quick,
		[]rule{eachMember(staleStaticMember)}},
	{"recreated-topic", "Topic was recreated or has lost records", Consumers, deep,
		[]rule{eachOffset(offsetOfOldTopic), eachRemoval(removedWithTopic)}},
	{"offset-deleted", "Committed offset is below the log start offset", Consumers, quick, []rule{deletedOffsets}},
	{"offsets-expired", "Committed offsets expired or were deleted", Consumers, deep, []rule{eachRemoval(offsetsExpired)}},
	{"quota", "Client is throttled by a quota", Consumers, quick, []rule{eachIncident(throttled)}},
	{"missing-topic", "Topic does not exist", Consumers, quick, []rule{missingSubscriptions}},
	{"no-members", "Group has lag but no members", Consumers, quick, []rule{eachGroup(noMembers)}},
	{"stuck-offset", "Committed offset is not advancing", Consumers, quick, []rule{stuckOffsets}},
	{"slow-consumer", "Consumer lag is growing", Consumers, quick, []rule{eachGroup(slowConsumer)}},
	{"never-commits", "Consumer is not committing offsets", Consumers, deep, []rule{eachMember(neverCommits)}},
	{"commit-one-short", "Committed offsets appear to be off by one", Consumers, quick, []rule{eachGroup(commitOneShort)}},
	{"idle-members", "Some group members have no partitions", Consumers, quick, []rule{eachGroup(idleMembers)}},
	{"evicted-member", "Member was removed after a timeout", Consumers, quick, []rule{eachGroup(evictedMember)}},
	{"no-offset", "Group has no committed offset", Consumers, quick, []rule{noOffsets}},

	{"stuck-copy", "Uploads to object storage are failing or slow", Disks, quick, []rule{eachTieringTask(stuckUpload)}},
	{"stuck-remote-deletion", "Remote segments cannot be deleted", Disks, quick,
		[]rule{eachTieringTask(stuckRemoteDeletion)}},
	{"remote-metadata-expires", "Remote log metadata can expire too early", Disks, quick, []rule{remoteMetadataExpires}},
	{"old-timestamps", "Old timestamps cause early deletion", Disks, quick,
		[]rule{eachPartitionWithOffsets(oldTimestamps)}},
	{"future-timestamp", "Future timestamp is blocking retention", Disks, deep, []rule{eachPartition(futureTimestamp)}},
	{"uncompacted-offsets", "Offsets topic is not being compacted", Disks, deep,
		[]rule{eachPartition(uncompactedOffsets)}},
	{"stuck-cleaner", "Log compaction is not making progress", Disks, deep, []rule{eachReplica(stuckCleaner)}},
	{"delayed-expiry", "Replica is delaying the expiry of tombstones", Disks, deep, []rule{eachPartition(delayedExpiry)}},
	{"never-rolls", "Active segment has not rolled", Disks, deep,
		[]rule{eachPartition(neverRolls), eachPartition(idleTieredSegment)}},
	{"small-segments", "Partition has many small segments", Disks, deep, []rule{eachPartition(smallSegments)}},
	{"dirty-ratio", "Dirty ratio is too low to trigger compaction", Disks, deep, []rule{eachPartition(dirtyRatio)}},
	{"sudden-growth", "Topic has grown suddenly", Disks, deep, []rule{eachTopic(suddenGrowth)}},
	{"no-retention", "No retention limit bounds the topic's disk usage", Disks, deep, []rule{eachTopic(noRetention)}},
	{"leftover-folder", "Leftover partition directory is using disk space", Disks, deep, []rule{leftoverDirs}},
	{"cut-files", "Truncated records are using disk space", Disks, deep, []rule{eachReplica(cutFiles)}},
	{"unique-keys", "Compacted topic has almost no repeated keys", Disks, deep, []rule{eachPartition(uniqueKeys)}},
	{"obsolete-records", "Old values or tombstones await compaction", Disks, deep, []rule{eachPartition(obsoleteRecords)}},
	{"retention-waits", "Expired records have not been deleted yet", Disks, deep, []rule{eachPartition(retentionWaits)}},
	{"size-limit", "Size limit is shortening retention", Disks, deep, []rule{eachPartition(sizeLimit)}},
	{"skewed-partition", "Partition sizes are skewed", Disks, quick, []rule{skewedPartitions}},

	{"future-record", "Future timestamp is distorting lookups", Lookups, deep, []rule{eachPartition(futureRecord)}},
	{"no-timestamps", "Records have no timestamps", Lookups, deep, []rule{eachPartition(noTimestamps)}},
	{"missing-index", "Index files are missing", Lookups, deep, []rule{eachReplica(missingIndex)}},
	{"timestamps-out-of-order", "Timestamps are out of order", Lookups, deep, []rule{eachPartition(outOfOrder)}},
	{"markers-ahead", "Transaction markers are distorting lookups", Lookups, deep, []rule{eachPartition(markersAhead)}},
	{"deleted-timestamp", "Time index refers to a deleted record", Lookups, deep, []rule{eachPartition(deletedTimestamp)}},
	{"missing-summary", "Segment has no timestamp summary yet", Lookups, deep, []rule{eachPartition(missingSummary)}},
	{"wide-index-interval", "Offset index is sparse", Lookups, deep, indexAdvice(indexstats.SparseIndex)},
	{"dense-index", "Indexes are larger than necessary", Lookups, deep, indexAdvice(indexstats.DenseIndex)},
	{"full-index", "Full indexes roll segments early", Lookups, deep, indexAdvice(indexstats.FullIndex)},
	{"huge-batches", "Large batches slow down lookups", Lookups, deep, indexAdvice(indexstats.HugeBatches)},
	{"cold-cache", "Indexes are partly outside the page cache", Lookups, deep, indexAdvice(indexstats.ColdCache)},
}

var allCauses = slices.Concat(outages, rejections, causes)

// applyRules returns the findings of all rules, in the order of the causes.
func applyRules(cs *clusterState) []Finding {
	var all []Finding
	for i, c := range cs.applicableCauses() {
		outage := i < len(outages)
		if cs.depth == quick && c.depth == deep {
			continue
		}
		for _, apply := range c.rules {
			apply(cs, func(finding *Finding) {
				if finding != nil {
					finding.Cause, finding.Headline, finding.Area = c.name, c.headline, c.area
					finding.outage = outage && finding.Severity != Note
					finding.explainPlaceholders()
					all = append(all, *finding)
				}
			})
		}
	}
	return all
}

// sortByUrgency puts outages first, by severity. The other findings follow by severity, area and wasted disk space.
func sortByUrgency(all []Finding) {
	slices.SortStableFunc(all, func(a, b Finding) int {
		switch {
		case a.outage && b.outage:
			return cmp.Compare(rank(a), rank(b))
		case a.outage:
			return -1
		case b.outage:
			return 1
		}
		order := cmp.Or(cmp.Compare(rank(a), rank(b)), slices.Index(areas, a.Area)-slices.Index(areas, b.Area))
		return cmp.Or(order, cmp.Compare(b.bytes, a.bytes))
	})
}

// rank returns 0 for an error, 1 for a warning and 2 for a note.
func rank(f Finding) int { return slices.Index([]string{Error, Warning, Note}, f.Severity) }

func eachPartition(check func(*clusterState, *partition) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, p := range cs.partitions {
			if finding := check(cs, p); finding != nil {
				add(finding.forPartition(p.Topic, p.Partition))
			}
		}
	}
}

// eachReplica also applies the check to followers, whose files can have problems that the leader's do not.
func eachReplica(check func(*clusterState, *partition) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for i, p := range slices.Concat(cs.partitions, cs.followers) {
			if finding := check(cs, p); finding != nil {
				cs.withBroker(finding, p.broker)
				if i >= len(cs.partitions) {
					finding.Sentence += " That replica is a follower, so clients are not affected unless it becomes the leader."
				}
				add(finding.forPartition(p.Topic, p.Partition))
			}
		}
	}
}

func eachTopic(check func(*clusterState, []*partition) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for _, topic := range slices.Sorted(maps.Keys(cs.topics)) {
			if finding := check(cs, cs.topics[topic]); finding != nil {
				add(finding.forPartition(topic, -1))
			}
		}
	}
}

func eachIncident(check func(*clusterState, *incident.Incident) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for i := range cs.incidents {
			add(cs.forIncident(check(cs, &cs.incidents[i]), &cs.incidents[i]))
		}
	}
}

// inGroups applies a check to each member, offset or other item that parts returns for a group.
func inGroups[P any](parts func(*group.Status) []P, check func(*clusterState, *group.Status, P) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for i := range cs.groups {
			g := &cs.groups[i]
			for _, part := range parts(g) {
				if finding := check(cs, g, part); finding != nil {
					finding.Group = g.ID
					add(finding)
				}
			}
		}
	}
}

func eachGroup(check func(*clusterState, *group.Status) *Finding) rule {
	return func(cs *clusterState, add func(*Finding)) {
		for i := range cs.groups {
			if finding := check(cs, &cs.groups[i]); finding != nil {
				finding.Group = cs.groups[i].ID
				add(finding)
			}
		}
	}
}

func eachMember(check func(*clusterState, *group.Status, group.MemberStatus) *Finding) rule {
	return inGroups(func(g *group.Status) []group.MemberStatus { return g.Members }, check)
}

func eachRemoval(check func(*clusterState, *group.Status, group.OffsetRemoval) *Finding) rule {
	return inGroups(func(g *group.Status) []group.OffsetRemoval { return g.Removals }, check)
}

// eachOffset applies a check to the committed offsets whose partitions were examined.
func eachOffset(check func(*clusterState, *group.Status, group.Committed, *partition) *Finding) rule {
	return inGroups(func(g *group.Status) []group.Committed { return g.Offsets },
		func(cs *clusterState, g *group.Status, c group.Committed) *Finding {
			if p := cs.partition(c.Topic, c.Partition); p != nil && g.Kind != group.ShareType {
				if finding := check(cs, g, c, p); finding != nil {
					if unsubscribed(g, c.Topic) || cs.abandoned(g) { // no consumer is waiting for these records
						finding.Severity = Note
					}
					return finding.forPartition(p.Topic, p.Partition)
				}
			}
			return nil
		})
}
