package web

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/human/printable"
	"tidemark/internal/observe/survey"
)

// groupSummary is a group with its lag in the selected topics.
type groupSummary struct {
	*survey.Group
	lag       survey.Lag
	committed int // number of topics with committed offsets
}

// lagByTopic yields the lag in each topic in which a group has offsets.
func lagByTopic(g *survey.Group) iter.Seq2[string, survey.Lag] {
	return func(yield func(string, survey.Lag) bool) {
		var sum survey.Lag
		for i, at := range g.Offsets {
			sum = sum.Plus(g.Lags[i])
			if i+1 < len(g.Offsets) && g.Offsets[i+1].Topic == at.Topic {
				continue
			}
			if !yield(at.Topic, sum) {
				return
			}
			sum = survey.Lag{}
		}
	}
}

func newGroupSummary(g *survey.Group, topic string) groupSummary {
	facts := groupSummary{Group: g}
	for name, lag := range lagByTopic(g) {
		if topic == "" || name == topic {
			facts.lag, facts.committed = facts.lag.Plus(lag), facts.committed+1
		}
	}
	return facts
}

// groupSummaries returns the groups that read a topic, or all groups if topic is "". It omits deleted groups.
func (c *console) groupSummaries(topic string) (all []groupSummary) {
	for i := range c.Groups {
		g := newGroupSummary(&c.Groups[i], topic)
		if g.State != group.Dead.String() && (topic == "" || g.committed > 0 || slices.Contains(g.Subscribed, topic)) {
			all = append(all, g)
		}
	}
	return all
}

// groupList is the data of the template "groups.html".
type groupList struct {
	Table     table[groupLine]
	GroupsErr error // why groups may be missing
}

type groupLine struct {
	Name        clientName
	Address     string
	State       tag
	Deleted     *tag
	Type        clientName
	Members     int64
	Lag, Oldest string
	Coordinator int32
}

func (c *console) groupSpec() tableSpec[groupSummary] {
	return tableSpec[groupSummary]{label: "Groups", home: []string{"view", viewGroups, "topic", c.topic}, order: "-age",
		columns: []column[groupSummary]{
			{"Group", "name", textColumn, by(func(g groupSummary) string { return g.ID })},
			{"State", "state", textColumn, by(func(g groupSummary) string { return g.State })},
			{"Type", "type", textColumn, by(func(g groupSummary) string { return g.Kind })},
			{"Members", "members", numberColumn, by(func(g groupSummary) int { return len(g.Members) })},
			{"Lag in records", "lag", numberColumn, by(func(g groupSummary) int64 { return g.lag.Records })},
			{"Next unread", "age", numberColumn, func(a, b groupSummary) int { return compareLags(a.lag, b.lag, c.AtMs) }},
			{"Coordinator", "coordinator", numberColumn, by(func(g groupSummary) int32 { return g.Coordinator })},
		}}
}

// compareLags orders lags by age. Records that were deleted unread count as the oldest.
func compareLags(a, b survey.Lag, nowMs int64) int {
	switch {
	case a.Missed() == b.Missed():
		return cmp.Or(cmp.Compare(a.AgeMs(nowMs), b.AgeMs(nowMs)), cmp.Compare(a.Records, b.Records))
	case a.Missed():
		return 1
	}
	return -1
}

func (c *console) groupList(groups []groupSummary) *groupList {
	spec := c.groupSpec()
	spec.text, spec.findHint = func(g groupSummary) string { return g.ID }, "Group name"
	return &groupList{*newTable(c.view, spec, groups, c.groupLine), c.GroupsErr()}
}

// laggingGroups lists the groups that may have unread records, or returns nil if there are none. It modifies its
// argument.
func (c *console) laggingGroups(groups []groupSummary) *groupList {
	groups = slices.DeleteFunc(groups, func(g groupSummary) bool { return g.lag.CaughtUp() })
	if len(groups) == 0 {
		return nil
	}
	spec := c.groupSpec()
	spec.preview = frontGroups
	// Drop the "find" and "sort" parameters, which apply to the topic table on the same page.
	plain := &view{query: query{values: map[string][]string{"zone": c.values["zone"]}}}
	return &groupList{*newTable(plain, spec, groups, c.groupLine), c.GroupsErr()}
}

func (c *console) groupLine(g groupSummary) groupLine {
	line := groupLine{Name: newClientName(g.ID), Address: c.groupURL(g.ID), State: groupState(g), Type: groupType(g),
		Members: int64(len(g.Members)), Coordinator: g.Coordinator, Deleted: deletedUnread(g.lag)}
	if g.committed > 0 {
		line.Lag, line.Oldest = formatLag(g.lag), c.oldestUnread(g.lag)
	}
	return line
}

// groupState returns a tag with Kafka's name for the state, to match the command-line tools.
func groupState(g groupSummary) tag {
	switch g.State {
	case group.Stable.String():
		return tag{g.State, toneGood}
	case group.Empty.String(), group.Dead.String():
		return tag{g.State, toneNote}
	}
	return tag{g.State, toneWarning}
}

func groupType(g groupSummary) clientName {
	if g.Kind == group.ClassicType && g.ProtocolType != "" && g.ProtocolType != group.ConsumerProtocolType {
		return newClientName(g.Kind + ", " + g.ProtocolType)
	}
	return newClientName(g.Kind)
}

// deletedUnread returns nil unless offsets were deleted before the group read them.
func deletedUnread(l survey.Lag) *tag {
	switch {
	case l.Deleted == 0:
		return nil
	case l.MayBeMarkers:
		return &tag{numFmt.Number(l.Deleted) + " deleted, may be markers", toneNote}
	}
	return &tag{numFmt.Number(l.Deleted) + " deleted unread", toneError}
}

func formatLag(l survey.Lag) string {
	switch {
	case l.Partial && l.Records == 0:
		return "unknown"
	case l.Partial:
		return atLeast(numFmt.Number(l.Records))
	}
	return numFmt.Number(l.Records)
}

func (c *console) oldestUnread(l survey.Lag) string {
	switch {
	case l.OldestMs > 0 && (l.Undated || l.Partial) && l.AgeMs(c.AtMs) >= 1000:
		return atLeast(c.ago(l.OldestMs))
	case l.OldestMs > 0:
		return c.ago(l.OldestMs)
	case l.Waiting || l.Undated || l.Partial:
		return "unknown"
	case l.Missed():
		return "deleted"
	}
	return ""
}

// digestKey is the query parameter for a group whose id cannot be passed unchanged through a URL or a form.
const digestKey = "digest"

func digestOf(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:12])
}

// groupParameter returns the query key and value that identify a group.
func groupParameter(id string) []string {
	if id == "" || len(id) > maxName || printable.Line(id) != id {
		return []string{digestKey, digestOf(id)}
	}
	return []string{"group", id}
}

func (c *console) groupURL(id string) string { return c.pageURL(groupParameter(id)...) }
