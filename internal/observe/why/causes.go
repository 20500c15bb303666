package why

import (
	"cmp"
	"maps"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/serve/incident"
)

// A rule passes each of its findings to add, which ignores nil.
type rule func(f *facts, add func(*Finding))

type cause struct {
	name  string
	area  Area
	rules []rule
}

// causes is the order of findings of equal severity. The names are documented output.
var causes = []cause{
	{"no-controller", Controllers, []rule{inQuorum(noController)}},
	{"missing-voter", Controllers, []rule{inQuorum(missingVoter)}},
	{"no-vote", Controllers, []rule{inQuorum(ownVote), inQuorum(othersVotes)}},
	{"full-voter-disk", Controllers, []rule{inQuorum(fullVoterDisk)}},
	{"not-a-voter", Controllers, []rule{inQuorum(notAVoter)}},
	{"mixed-quorum", Controllers, []rule{inQuorum(mixedQuorum)}},

	{"offline-partition", Consumers, []rule{offlinePartitions}},
	{"too-few-replicas", Consumers, []rule{eachPartition(tooFewReplicas)}},
	{"damaged-batch", Consumers, []rule{eachOffset(standsAtDamage), eachPartition(damagedBatch)}},
	{"acl", Consumers, []rule{eachIncident(denied)}},
	{"open-transaction", Consumers, []rule{eachPartition(openTransaction)}},
	{"record-too-large", Consumers, []rule{eachOffset(standsAtLargeBatch), eachIncident(refetchesLargeBatch)}},
	{"no-common-assignor", Consumers, []rule{eachIncident(noCommonAssignor)}},
	{"streams-not-ready", Consumers, []rule{eachGroup(streamsNotReady)}},
	{"rebalance-loop", Consumers, []rule{eachGroup(rebalanceLoop)}},
	{"stale-static-member", Consumers, []rule{eachMember(staleStaticMember)}},
	{"recreated-topic", Consumers, []rule{eachOffset(offsetOfOldTopic), eachRemoval(removedWithTopic)}},
	{"offset-deleted", Consumers, []rule{eachOffset(offsetDeleted)}},
	{"offsets-expired", Consumers, []rule{eachRemoval(offsetsExpired)}},
	{"quota", Consumers, []rule{eachIncident(throttled)}},
	{"never-commits", Consumers, []rule{eachMember(neverCommits)}},
	{"idle-members", Consumers, []rule{eachGroup(idleMembers)}},

	{"future-timestamp", Disks, []rule{eachPartition(futureTimestamp)}},
	{"uncompacted-offsets", Disks, []rule{eachPartition(uncompactedOffsets)}},
	{"stuck-cleaner", Disks, []rule{eachPartition(stuckCleaner)}},
	{"never-rolls", Disks, []rule{eachPartition(neverRolls)}},
	{"dirty-ratio", Disks, []rule{eachPartition(dirtyRatio)}},
	{"sudden-growth", Disks, []rule{eachTopic(suddenGrowth)}},
	{"no-retention", Disks, []rule{eachTopic(noRetention)}},
	{"leftover-folder", Disks, []rule{leftoverFolders}},
	{"cut-files", Disks, []rule{eachPartition(cutFiles)}},

	{"future-record", Lookups, []rule{eachPartition(futureRecord)}},
	{"no-timestamps", Lookups, []rule{eachPartition(noTimestamps)}},
	{"missing-index", Lookups, []rule{eachPartition(missingIndex)}},
	{"timestamps-out-of-order", Lookups, []rule{eachPartition(outOfOrder)}},
	{"deleted-timestamp", Lookups, []rule{eachPartition(deletedTimestamp)}},
	{"missing-summary", Lookups, []rule{eachPartition(missingSummary)}},
	{"wide-index-interval", Lookups, []rule{eachPartition(wideIndexInterval)}},
	{"huge-batches", Lookups, []rule{eachPartition(hugeBatches)}},
	{"cold-cache", Lookups, []rule{eachPartition(coldCache)}},
}

// symptomOf lists the causes that explain a finding, and replace it, if they concern the same partition or group.
var symptomOf = map[string][]string{
	"never-commits": {"damaged-batch", "acl", "record-too-large", "rebalance-loop", "stale-static-member",
		"recreated-topic", "offset-deleted", "offsets-expired"},
	"idle-members":    {"rebalance-loop", "stale-static-member"},
	"offset-deleted":  {"recreated-topic"},
	"offsets-expired": {"recreated-topic"},
	"stuck-cleaner":   {"uncompacted-offsets"},
	"dirty-ratio":     {"uncompacted-offsets", "stuck-cleaner"},
	"never-rolls":     {"future-timestamp"},
	"future-record":   {"future-timestamp"},
}

// subject identifies a finding.
type subject struct {
	cause, group, topic string
	partition           int32
}

// judge applies the rules, and returns their findings with the most urgent first.
func judge(f *facts, q Question) []Finding {
	var all []Finding
	for _, c := range causes {
		if !q.covers(c.area) {
			continue
		}
		for _, apply := range c.rules {
			apply(f, func(one *Finding) {
				if one != nil {
					one.Cause, one.Area = c.name, c.area
					all = append(all, *one)
				}
			})
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int {
		order := cmp.Or(cmp.Compare(rank(a), rank(b)), slices.Index(areas, a.Area)-slices.Index(areas, b.Area))
		return cmp.Or(order, cmp.Compare(b.bytes, a.bytes))
	})
	return foldPartitions(withoutSymptoms(all))
}

func rank(f Finding) int { return slices.Index([]string{Error, Warning, Note}, f.Severity) }

func withoutSymptoms(all []Finding) []Finding {
	ranks := map[subject]int{}
	for _, f := range slices.Backward(all) {
		ranks[subject{f.Cause, f.Group, f.Topic, f.Partition}] = rank(f)
	}
	return slices.DeleteFunc(all, func(f Finding) bool {
		for _, c := range symptomOf[f.Cause] {
			for _, s := range []subject{{c, f.Group, f.Topic, f.Partition}, {c, f.Group, f.Topic, -1}, {c, f.Group, "", -1}} {
				if r, ok := ranks[s]; ok && r <= rank(f) {
					return true
				}
			}
		}
		return false
	})
}

// foldPartitions keeps one finding for all partitions of a topic that share a cause and a group. It drops a finding
// about a partition if an earlier one says the same and names a group.
func foldPartitions(all []Finding) []Finding {
	folded, first, seen := []Finding{}, map[subject]int{}, map[subject]bool{}
	for _, f := range all {
		topic := subject{f.Cause, f.Group, f.Topic, -1}
		switch i, again := first[topic]; {
		case f.Partition < 0:
			folded = append(folded, f)
		case seen[subject{f.Cause, f.Group, f.Topic, f.Partition}]:
		case again:
			folded[i].Others++
		default:
			first[topic], folded = len(folded), append(folded, f)
		}
		seen[subject{f.Cause, "", f.Topic, f.Partition}] = true
	}
	return folded
}

func eachPartition(check func(*facts, *partition) *Finding) rule {
	return func(f *facts, add func(*Finding)) {
		for _, p := range f.partitions {
			if one := check(f, p); one != nil {
				add(one.at(p.Topic, p.Partition))
			}
		}
	}
}

func eachTopic(check func(*facts, []*partition) *Finding) rule {
	return func(f *facts, add func(*Finding)) {
		for _, topic := range slices.Sorted(maps.Keys(f.topics)) {
			if one := check(f, f.topics[topic]); one != nil {
				add(one.at(topic, -1))
			}
		}
	}
}

func eachIncident(check func(*facts, *incident.Incident) *Finding) rule {
	return func(f *facts, add func(*Finding)) {
		for i := range f.incidents {
			add(check(f, &f.incidents[i]))
		}
	}
}

// inGroups applies a check to the parts of each group.
func inGroups[P any](parts func(*group.Status) []P, check func(*facts, *group.Status, P) *Finding) rule {
	return func(f *facts, add func(*Finding)) {
		for i := range f.groups {
			g := &f.groups[i]
			for _, part := range parts(g) {
				if one := check(f, g, part); one != nil {
					one.Group = g.ID
					add(one)
				}
			}
		}
	}
}

func eachGroup(check func(*facts, *group.Status) *Finding) rule {
	return func(f *facts, add func(*Finding)) {
		for i := range f.groups {
			if one := check(f, &f.groups[i]); one != nil {
				one.Group = f.groups[i].ID
				add(one)
			}
		}
	}
}

func eachMember(check func(*facts, *group.Status, group.MemberStatus) *Finding) rule {
	return inGroups(func(g *group.Status) []group.MemberStatus { return g.Members }, check)
}

func eachRemoval(check func(*facts, *group.Status, group.Removal) *Finding) rule {
	return inGroups(func(g *group.Status) []group.Removal { return g.Removals }, check)
}

// eachOffset applies a check to the committed offsets whose partitions were examined.
func eachOffset(check func(*facts, *group.Status, group.Committed, *partition) *Finding) rule {
	return inGroups(func(g *group.Status) []group.Committed { return g.Offsets },
		func(f *facts, g *group.Status, c group.Committed) *Finding {
			if p := f.partition(c.Topic, c.Partition); p != nil {
				if one := check(f, g, c, p); one != nil {
					return one.at(p.Topic, p.Partition)
				}
			}
			return nil
		})
}
