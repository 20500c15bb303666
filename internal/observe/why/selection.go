package why

import (
	"slices"

	"tidemark/internal/kafka"
)

// This file applies the filter of a question to the findings. Nothing else does.

// A filter can hide errors that may be related: those outside the area of --about, and those of groups whose
// subscriptions are unknown. They are listed with the summary, but do not change the exit status.

// listing says when a finding is listed. Some findings repeat another one in other terms, as an offline partition
// repeats the finding about its broker, and not every question should show both.
type listing int

const (
	always    listing = iota
	asDetail          // listed unless the report summarizes the whole cluster by broker
	inOwnArea         // listed only if the question selects the finding's area
)

func (f *Finding) listed(l listing) *Finding {
	f.listing = l
	return f
}

// detailIf returns the listing of a finding that one about a broker may cover.
func detailIf(covered bool) listing {
	if covered {
		return asDetail
	}
	return always
}

type partitionFilter func(kafka.TopicPartition) bool

// otherAreas holds the further areas to which the errors and warnings of a cause belong.
var otherAreas = map[string][]Area{
	"controller-unreachable": {Controllers},
	"offline-directory":      {Disks},
	"missing-segment":        {Disks, Lookups},
	"damaged-batch":          {Disks, Lookups},
	"repair-needs-space":     {Disks},
	"offline-partition":      {Producers, Lookups},
	"missing-object":         {Lookups},
	"remote-read-fails":      {Lookups},
	"remote-metadata-lost":   {Lookups},
	"old-timestamps":         {Consumers},
	"controller-listener":    {Producers, Consumers},
}

// narrowed reports whether the question is restricted to a group or topics.
func (q Question) narrowed() bool { return q.Group != "" || len(q.Topics) > 0 }

func (q Question) lists(l listing, a Area) bool {
	summarizesByBroker := q.covers(Cluster) && !q.narrowed()
	return l == always || l == asDetail && !summarizesByBroker || l == inOwnArea && q.Area == a
}

func (q Question) selectsArea(f *Finding) bool {
	switch {
	case q.covers(f.Area) || f.Severity != Note && slices.ContainsFunc(otherAreas[f.Cause], q.covers):
		return true
	case q.Area == "":
		return f.Severity == Error || f.Group != ""
	case q.Area == Producers && f.Cause == "internal-topic":
		return slices.Contains(f.Affects.Topics, kafka.TransactionsTopic)
	case q.Area == Producers || q.Area == Consumers:
		return f.outage && f.Severity == Error
	}
	return q.Area == Cluster && slices.ContainsFunc(outages, func(c cause) bool { return c.name == f.Cause })
}

// selectsScope reports whether a finding with the given scope concerns the question's group and topics. Normally both
// the group and a topic must be affected. An error of the whole group or of the topic itself is enough, because it may
// be the reason why the group is not known to read the topic.
func (q Question) selectsScope(f *Finding, s Scope) bool {
	inGroup := q.Group == "" || s.AllGroups || slices.Contains(s.Groups, q.Group)
	errorOfWholeGroup := q.Group != "" && f.Group == q.Group && f.Topic == "" && f.Severity == Error
	if len(q.Topics) == 0 || errorOfWholeGroup {
		return inGroup
	}
	inTopics := s.AllTopics || slices.ContainsFunc(s.Topics, q.Matches)
	errorOfNoGroup := f.Group == "" && f.Severity == Error
	return inTopics && (inGroup || errorOfNoGroup)
}

// diagnose returns the findings for a question with the most urgent first, and [Summary.HiddenCauses].
func diagnose(cs *clusterState, q Question) (findings, hidden []Finding) {
	all, d := applyRules(cs), newDependencies(cs, q.Group)
	for i := range all {
		all[i].Affects = d.scopeOf(&all[i])
	}
	linkRootCauses(all)

	for _, f := range all {
		if !q.lists(f.listing, f.Area) {
			continue
		}
		if !q.selectsScope(&f, f.Affects) {
			if q.Group == "" && len(f.roots) == 0 && d.hasUnknownTopics(&f) {
				f.restrict = nil // see restrictTo
				hidden = append(hidden, f)
			}
			continue
		}
		f.restrictTo(q, d)
		selected := func(i int) bool { return q.selectsArea(&all[i]) && q.selectsScope(&all[i], all[i].Affects) }
		switch {
		case slices.ContainsFunc(f.roots, selected): // the root cause is listed instead
		case q.selectsArea(&f):
			if f.unknownScope && q.narrowed() {
				f.asNote()
			}
			findings = append(findings, f)
		case f.Severity == Error && len(f.roots) == 0 && (f.listing == always || q.narrowed()):
			hidden = append(hidden, f)
		}
	}
	sortByUrgency(findings)
	sortByUrgency(hidden)
	if len(hidden) > 0 {
		hidden = mergeRepeated(hidden)
	}
	return mergeRepeated(findings), hidden
}

// restrictTo bases the text and the severity of a finding on the partitions that the selection depends on. It also
// releases the cluster state, because reports are cached.
func (f *Finding) restrictTo(q Question, d *dependencies) {
	restrict := f.restrict
	f.restrict = nil
	if restrict == nil || !q.narrowed() {
		return
	}
	part := restrict(func(tp kafka.TopicPartition) bool {
		finding := &Finding{Topic: tp.Topic, Partition: tp.Partition, Severity: errorIf(d.cs.stalled[tp])}
		return q.selectsScope(finding, d.scopeOf(finding))
	})
	if part != nil {
		part.explainPlaceholders()
		f.Severity, f.Sentence, f.Advice = part.Severity, part.Sentence, part.Advice
		f.outage = f.outage && f.Severity != Note
	}
}

// mergeRepeated merges the findings for all partitions of a topic that share a cause and a group, and those with the
// same mergeKey. A finding about a partition also merges into an earlier one with the same cause for a specific group.
func mergeRepeated(all []Finding) []Finding {
	merged, indexOf := []Finding{}, map[findingKey]int{}
	for _, f := range all {
		key := findingKey{f.Cause, f.Group, f.Topic, -1}
		if f.mergeKey != "" {
			key = findingKey{cause: f.Cause + " " + f.mergeKey}
		} else if f.Partition < 0 {
			merged = append(merged, f)
			continue
		}
		i, found := indexOf[findingKey{f.Cause, f.Group, f.Topic, f.Partition}]
		if !found || f.mergeKey != "" {
			if i, found = indexOf[key]; !found {
				i = len(merged)
				indexOf[key] = i
				merged = append(merged, f)
			} else if f.Partition >= 0 {
				merged[i].Others++
			}
		}
		merged[i].Affects = unionOf(merged[i].Affects, f.Affects)
		if f.Partition >= 0 && f.mergeKey == "" {
			indexOf[findingKey{f.Cause, "", f.Topic, f.Partition}] = i
		}
	}
	return merged
}
