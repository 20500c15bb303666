package group

import (
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
)

// counts maps a name, such as that of a topic, to the number of members that use it. It has no entries of zero.
type counts map[string]int

func (c counts) add(n int, names ...string) {
	for _, name := range names {
		c[name] += n
		if c[name] == 0 {
			delete(c, name)
		}
	}
}

// consumerCounts summarizes the members of a consumer group, so that the request of one member need not visit the
// others.
type consumerCounts struct {
	topics, patterns, assignors counts
	classics                    int    // members that use the classic protocol
	protocols                   counts // what those members offer
	absent                      int    // static members of the consumer protocol that have left temporarily
}

func newConsumerCounts() consumerCounts {
	return consumerCounts{topics: counts{}, patterns: counts{}, assignors: counts{}, protocols: counts{}}
}

func (c consumerCounts) clone() consumerCounts {
	return consumerCounts{topics: maps.Clone(c.topics), patterns: maps.Clone(c.patterns),
		assignors: maps.Clone(c.assignors), classics: c.classics, protocols: maps.Clone(c.protocols), absent: c.absent}
}

// add counts a member if n is 1, and stops counting it if n is -1.
func (c *consumerCounts) add(n int, m *stored.ConsumerMember) {
	c.topics.add(n, m.Topics...)
	if pattern := m.Pattern(); pattern != "" {
		c.patterns.add(n, pattern)
	}
	if m.Assignor != nil {
		c.assignors.add(n, *m.Assignor)
	}
	if m.Classic != nil {
		c.classics += n
		c.protocols.add(n, protocolNames(m.Classic.Protocols)...)
	} else if m.Epoch == staticLeaveEpoch {
		c.absent += n
	}
}

// subscribed returns the sorted names of the subscribed topics, including the matches of patterns.
func (c consumerCounts) subscribed(regexes map[string]stored.ResolvedRegex) []string {
	names := slices.Collect(maps.Keys(c.topics))
	for pattern := range c.patterns {
		names = append(names, regexes[pattern].Topics...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// countsWith returns the counts that the group will have once it has stored next. The caller must not change them.
func (c *consumerGroup) countsWith(next *stored.ConsumerMember) consumerCounts {
	replaced := c.replacedBy(next)
	if len(replaced) == 1 && sameMetadata(replaced[0], next) {
		return c.counts
	}
	after := c.countsWithout(replaced)
	after.add(1, next)
	return after
}

// countsWithout returns the counts that the group will have once it has removed some members.
func (c *consumerGroup) countsWithout(gone []*stored.ConsumerMember) consumerCounts {
	after := c.counts.clone()
	for _, m := range gone {
		after.add(-1, m)
	}
	return after
}

// topicsWith returns the sorted names of the topics that a share group will subscribe to once a member has changed its
// subscription. A member that leaves has no topics.
func (g *shareGroup) topicsWith(memberID string, topics []string) []string {
	after := maps.Clone(g.topics)
	if old := g.members[memberID]; old != nil {
		after.add(-1, old.Topics...)
	}
	after.add(1, topics...)
	return sortedKeys(after)
}
