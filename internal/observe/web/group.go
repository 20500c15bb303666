package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// groupPage is the data of the template "group.html".
type groupPage struct {
	State     tag
	Sentences []string // the group's state as "tidemark why" describes it
	Attention findingsPanel
	Offsets   table[offsetRow]
	Members   table[memberRow]
	Shares    bool // set for a share group, whose offsets are start offsets
}

type memberRow struct {
	Client, Host, Instance clientName
	Assigned               []assignment
	MoreTopics             int64
	Heard                  string
}

type assignment struct {
	Topic      clientName
	Partitions string
}

type offsetRow struct {
	Topic, Offset link
	Partition     link
	Remark        *tag
	End           string
	Lag, Oldest   string
	Committed     string
	Member        clientName
}

// maxAssigned limits the topics that are listed for a member.
const maxAssigned = 4

func (c *console) groupPage(ctx context.Context) (*consolePage, error) {
	found, err := c.askedGroup()
	if err != nil {
		return nil, err
	}
	g := newGroupSummary(found, "")
	page := &groupPage{State: groupState(g), Offsets: *c.offsetTable(g), Members: *c.memberTable(g),
		Shares: g.Kind == group.ShareType}
	if g.ID != "" { // an empty id would select all groups
		quick := why.DiagnoseSurvey(c.Cluster, why.Question{Group: g.ID})
		for _, state := range quick.States {
			page.Sentences = append(page.Sentences, clip(state.Sentence, maxSentence))
		}
		page.Attention = c.findingsPanel(ctx, quick, g.ID)
	}
	lead := []string{numFmt.Count(int64(len(g.Members)), "member"), "coordinated by node " + itoa(int64(g.Coordinator))}
	if g.Kind != "" {
		lead = slices.Insert(lead, 0, "type "+g.Kind)
	}
	return &consolePage{Title: newClientName(g.ID), Lead: lead, section: viewGroups, Group: page}, nil
}

func (c *console) askedGroup() (*survey.Group, error) {
	id, digest := c.values.Get("group"), c.values.Get(digestKey)
	for i := range c.Groups {
		if g := &c.Groups[i]; id != "" && g.ID == id || id == "" && digestOf(g.ID) == digest {
			return g, nil
		}
	}
	if c.lacksMetadata() {
		return nil, errNoMetadata
	}
	if err := c.GroupsErr(); err != nil {
		return nil, fmt.Errorf("no node has listed the group, but it may exist: %w", err)
	}
	return nil, fmt.Errorf("%w group: %q", errNoSuch, cmp.Or(id, digest))
}

func (c *console) memberTable(g groupSummary) *table[memberRow] {
	partitions := func(m group.MemberStatus) (n int) {
		for _, topic := range m.Assigned {
			n += len(topic.Partitions)
		}
		return n
	}
	spec := tableSpec[group.MemberStatus]{label: "Members", home: groupParameter(g.ID), prefix: "member-", order: "client",
		text: func(m group.MemberStatus) string { return m.ClientID + " " + m.ClientHost }, findHint: "Client or host",
		columns: []column[group.MemberStatus]{
			{"Client", "client", textColumn, by(func(m group.MemberStatus) string { return m.ClientID })},
			{"Host", "host", textColumn, by(func(m group.MemberStatus) string { return m.ClientHost })},
			{"Assignment", "assignment", stateColumn, by(partitions)},
			{"Last heartbeat", "heard", numberColumn, by(func(m group.MemberStatus) int64 { return m.HeardMs })},
		}}
	return newTable(c.view, spec, slices.Clone(g.Members), func(m group.MemberStatus) memberRow {
		r := memberRow{Client: newClientName(m.ClientID), Host: newClientName(strings.TrimPrefix(m.ClientHost, "/")),
			Heard: c.ago(m.HeardMs), MoreTopics: int64(max(len(m.Assigned)-maxAssigned, 0))}
		if m.InstanceID != nil {
			r.Instance = newClientName(*m.InstanceID)
		}
		for _, topic := range atMost(m.Assigned, maxAssigned) {
			r.Assigned = append(r.Assigned, assignment{newClientName(topic.Topic), formatRuns(topic.Partitions)})
		}
		return r
	})
}

// formatRuns formats numbers as ranges, such as "0–3, 7".
func formatRuns(numbers []int32) string {
	numbers = slices.Compact(slices.Sorted(slices.Values(numbers)))
	var runs []string
	for first := 0; first < len(numbers); {
		last := first
		for last+1 < len(numbers) && numbers[last+1] == numbers[last]+1 {
			last++
		}
		run := strconv.Itoa(int(numbers[first]))
		if last > first {
			run += "–" + strconv.Itoa(int(numbers[last]))
		}
		runs, first = append(runs, run), last+1
	}
	return human.List(runs)
}

// groupPartition is a partition in which a group has an offset, a member, or both.
type groupPartition struct {
	kafka.TopicPartition
	committed *group.Committed
	lag       survey.Lag
	member    *group.MemberStatus
}

// partitionsOf returns the partitions in which a group has an offset, and those that are assigned to a member but have
// no offset yet. A share group's members share their partitions, so it gets only the former.
func (c *console) partitionsOf(g groupSummary) []groupPartition {
	all, indexOf := make([]groupPartition, len(g.Offsets)), map[kafka.TopicPartition]int{}
	for i, offset := range g.Offsets {
		all[i] = groupPartition{TopicPartition: kafka.TopicPartition{Topic: offset.Topic, Partition: offset.Partition},
			committed: &g.Offsets[i], lag: g.Lags[i]}
		indexOf[all[i].TopicPartition] = i
	}
	if g.Kind == group.ShareType {
		return all
	}
	for i, m := range g.Members {
		for _, assigned := range m.Assigned {
			topic := c.Image.Topic(assigned.Topic) // a classic group's leader may assign nonexistent topics
			for _, id := range assigned.Partitions {
				tp := kafka.TopicPartition{Topic: assigned.Topic, Partition: id}
				if index, listed := indexOf[tp]; listed {
					all[index].member = &g.Members[i]
				} else if topic != nil && topic.Partition(id) != nil {
					indexOf[tp] = len(all)
					all = append(all, groupPartition{TopicPartition: tp, member: &g.Members[i]})
				}
			}
		}
	}
	slices.SortFunc(all, compareGroupPartitions)
	return all
}

func compareGroupPartitions(a, b groupPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

func (c *console) offsetTable(g groupSummary) *table[offsetRow] {
	spec := tableSpec[groupPartition]{label: "Offsets", home: groupParameter(g.ID), order: "topic",
		text: func(r groupPartition) string { return r.Topic }, findHint: "Topic name",
		columns: []column[groupPartition]{
			{"Topic", "topic", textColumn, compareGroupPartitions},
			{title: "Partition", kind: numberColumn}, {title: "Offset", kind: numberColumn},
			{title: "High watermark", kind: numberColumn},
			{"Lag in records", "lag", numberColumn, by(func(r groupPartition) int64 { return r.lag.Records })},
			{"Next unread", "age", numberColumn, func(a, b groupPartition) int { return compareLags(a.lag, b.lag, c.AtMs) }},
			{title: "Committed", kind: numberColumn}, {title: "Member"},
		}}
	return newTable(c.view, spec, c.partitionsOf(g), func(r groupPartition) offsetRow { return c.offsetRow(g.ID, r) })
}

func (c *console) offsetRow(id string, r groupPartition) offsetRow {
	row := offsetRow{Topic: link{Text: clip(r.Topic, maxParameter)}, Partition: link{Text: itoa(int64(r.Partition))},
		Offset: link{Text: "none"}}
	exists := c.Image.Topic(r.Topic) != nil
	if exists {
		if groupParameter(id)[0] == digestKey {
			id = ""
		}
		row.Topic.Address = c.pageURL("topic", r.Topic, "reset", id)
		row.Partition.Address = c.pageURL("topic", r.Topic, "partition", row.Partition.Text, "reset", id)
	}
	if r.member != nil {
		row.Member = newClientName(r.member.ClientID)
	}
	log := c.Partitions[r.TopicPartition]
	if log != nil && log.Offline != "" {
		log = nil
	}
	if log != nil {
		row.End = itoa(log.HighWatermark)
	}
	if r.committed == nil {
		return row
	}
	offset := r.committed.Offset
	row.Offset.Text, row.Committed = itoa(offset), c.ago(r.committed.CommitMs)
	row.Lag, row.Oldest = formatLag(r.lag), c.oldestUnread(r.lag)
	if exists {
		row.Offset.Address = c.recordURL(r.Topic, r.Partition, offset)
	}
	if !r.lag.Partial && (r.lag.Records > 0 || log != nil && offset <= log.HighWatermark) {
		row.End = itoa(offset + r.lag.Records) // the lag was measured at another moment, but the row should add up
	}
	row.Remark = deletedUnread(r.lag)
	if log != nil && offset > log.HighWatermark && r.committed.CommitMs < c.AtMs {
		row.Remark = &tag{"beyond the end", toneWarning}
	}
	return row
}
