package why

import (
	"fmt"
	"slices"

	"tidemark/internal/kafka"
)

// report applies the rules to what was gathered, and checks that the names in the question exist. The error wraps
// [ErrNotFound].
//
// A missing name is an error only if nothing explains it. If a finding affects the name, it is not mentioned at all. If
// other patterns match, or there are errors or warnings to show, it is listed as a gap instead.
func (g *gatherer) report() (*Report, error) {
	r := g.buildReport()
	if len(r.Gaps) > 0 { // a name may be in the part that was not examined
		return g.hideNotes(r), nil
	}
	explainsGroup := func(f Finding) bool {
		return f.Group == g.q.Group || f.Cause == "no-controller" ||
			f.Cause == "internal-topic" && slices.Contains(f.Affects.Topics, kafka.OffsetsTopic)
	}
	unmatched := slices.DeleteFunc(g.unmatchedTopics(), func(pattern string) bool {
		return slices.ContainsFunc(r.Findings, func(f Finding) bool {
			return f.Cause == "no-controller" ||
				slices.ContainsFunc(f.Affects.Topics, func(topic string) bool { return kafka.MatchesTopic(topic, pattern) })
		})
	})
	var err error
	switch {
	case g.q.Group != "" && len(g.selectedGroups) == 0 && !slices.ContainsFunc(r.Findings, explainsGroup):
		err = fmt.Errorf("there is no group %q%s: %w", g.q.Group, g.here()+g.nearestGroup, ErrNotFound)
	case len(unmatched) < len(g.q.Topics):
		for _, pattern := range unmatched {
			r.Gaps = append(r.Gaps, printableLine("%v", g.noSuchTopic(pattern)))
		}
	case len(unmatched) > 0:
		err = g.noSuchTopic(unmatched...)
	}
	if err != nil {
		if !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Severity != Note }) {
			return nil, err
		}
		r.Gaps = append(r.Gaps, printableLine("%v", err)) // a problem of the whole cluster may be the reason
	}
	return g.hideNotes(r), nil
}

// unmatchedTopics returns the patterns of the question that select no topic.
func (g *gatherer) unmatchedTopics() []string {
	if len(g.q.Topics) == 0 {
		return nil
	}
	names := g.storedTopics
	if g.survey != nil {
		names = g.topicNames()
	}
	return slices.DeleteFunc(slices.Clone(g.q.Topics), func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return kafka.MatchesTopic(name, pattern) })
	})
}

func (g *gatherer) noSuchTopic(patterns ...string) error {
	visible := ""
	if g.client != nil {
		visible = " among the topics that this user may describe"
	}
	return fmt.Errorf("no partition%s matches %q%s: %w", g.here(), patterns, visible+g.nearestTopic(patterns[0]),
		ErrNotFound)
}

// here qualifies a "not found" message for directories, which may hold only part of their cluster.
func (g *gatherer) here() string {
	if g.survey == nil {
		return " here"
	}
	return ""
}
