package why

import (
	"slices"

	"tidemark/internal/kafka"
)

// symptomOf maps a cause to its root causes. A finding is dropped if one of those is reported for the same partition or
// group.
var symptomOf = map[string][]string{
	"full-index": {"small-segments"},
	"never-commits": {"damaged-batch", "missing-segment", "acl", "record-too-large", "rebalance-loop",
		"stale-static-member", "recreated-topic", "offset-deleted", "offsets-expired", "stuck-offset"},
	"stuck-offset": {"damaged-batch", "missing-segment", "acl", "record-too-large", "rebalance-loop",
		"recreated-topic"},
	"consumer-lag":     {"no-members", "slow-consumer"},
	"unstable-group":   {"streams-not-ready"},
	"no-members":       {"rebalance-loop"},
	"evicted-member":   {"rebalance-loop", "no-members"},
	"no-offset":        {"never-commits", "offsets-expired", "recreated-topic"},
	"retention-waits":  {"future-timestamp", "never-rolls", "old-timestamps"},
	"idle-members":     {"rebalance-loop", "stale-static-member"},
	"offset-deleted":   {"recreated-topic"},
	"offsets-expired":  {"recreated-topic"},
	"stuck-cleaner":    {"uncompacted-offsets"},
	"dirty-ratio":      {"uncompacted-offsets", "stuck-cleaner", "unique-keys"},
	"obsolete-records": {"stuck-cleaner", "delayed-expiry"},
	"never-rolls":      {"future-timestamp", "unique-keys"},
	"future-record":    {"future-timestamp"},

	"refused-consumer":     {"no-common-assignor"},
	"remote-read-fails":    {"remote-metadata-lost"},
	"dropped-dead-letters": {"dead-letter-topic"},
}

// findingKey identifies a finding.
type findingKey struct {
	cause, group, topic string
	partition           int32
}

// linkRootCauses sets the roots of each finding. A root cause also affects whatever its symptoms affect.
//
// A finding becomes a root in one of two ways: its rule has named the symptom in explains, or symptomOf lists its cause
// and it is at least as severe as the symptom.
func linkRootCauses(all []Finding) {
	byCause, bySymptom := map[findingKey][]int{}, map[findingKey][]int{}
	for i := range all {
		f := &all[i]
		key := findingKey{f.Cause, f.Group, f.Topic, f.Partition}
		byCause[key] = append(byCause[key], i)
		for _, symptom := range f.explains {
			for _, tp := range slices.Concat(f.partitions, []kafka.TopicPartition{{Topic: f.Topic, Partition: f.Partition}}) {
				key := findingKey{symptom, f.Group, tp.Topic, tp.Partition}
				bySymptom[key] = append(bySymptom[key], i)
			}
		}
	}
	for i := range all {
		f := &all[i]
		f.roots = f.related(bySymptom, f.Cause)
		for _, cause := range symptomOf[f.Cause] {
			lessSevere := func(root int) bool { return rank(all[root]) > rank(*f) }
			f.roots = append(f.roots, slices.DeleteFunc(f.related(byCause, cause), lessSevere)...)
		}
		for _, root := range f.roots {
			all[root].Affects = unionOf(all[root].Affects, f.Affects)
			all[root].prominent = all[root].prominent || f.prominent || f.Severity != Note
		}
	}
}

// related returns the entries of a cause for the finding's partition, topic and group.
func (f *Finding) related(index map[findingKey][]int, cause string) []int {
	return slices.Concat(index[findingKey{cause, f.Group, f.Topic, f.Partition}],
		index[findingKey{cause, f.Group, f.Topic, -1}], index[findingKey{cause, f.Group, "", -1}])
}

// Merge combines the findings of [DiagnoseSurvey] with those of an earlier [DiagnoseCluster] for the same question. The
// survey takes precedence for the causes that it can detect, unless the logs have shown their root cause.
func Merge(surveyed, earlier []Finding) []Finding {
	all := slices.Concat(surveyed, slices.DeleteFunc(slices.Clone(earlier), Finding.Quick))
	linkRootCauses(all)
	// The other partitions of a merged finding may have another cause.
	return slices.DeleteFunc(all, func(f Finding) bool { return len(f.roots) > 0 && f.Others == 0 })
}
