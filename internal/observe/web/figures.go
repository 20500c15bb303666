package web

import (
	"slices"

	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// The sizes are those of the leaders' local logs, without replication. The partition counts follow the brokers'
// metrics. kafka-topics can list more partitions, because it also counts offline ones as under-replicated and below min
// ISR, and does not cap min.insync.replicas at the replication factor as a broker does.

// figure is a key number on the overview page, with a link to the view that explains it.
type figure struct {
	Label, Value, Note string
	Tone, Address      string
}

func (c *console) figures(topics []topicSummary, groups []groupSummary) []figure {
	if c.lacksMetadata() || c.readOnly() { // there is no cluster to describe
		return nil
	}
	var offline, belowMinISR, underReplicated, minISRUnknown int64
	for _, t := range topics {
		offline, underReplicated = offline+t.offline, underReplicated+t.underReplicated
		belowMinISR, minISRUnknown = belowMinISR+t.belowMinISR, minISRUnknown+t.minISRUnknown
	}
	partitions := func(label string, n int64, tone string) figure {
		return figure{label, numFmt.Number(n), "of " + numFmt.Count(int64(c.Image.NumPartitions()), "partition"),
			toneIf(n > 0, tone), c.pageURL("view", viewTopics, "sort", "-state")}
	}
	below := partitions("Below min ISR", belowMinISR, toneError)
	if minISRUnknown > 0 {
		below.Value, below.Note = atLeast(below.Value), "not all could be checked"
	} else if belowMinISR > 0 {
		below.Note = "acks=all writes fail"
	}
	under := partitions("Under-replicated", underReplicated, toneWarning)
	if offline > 0 { // kafka-topics includes them
		under.Note = "plus " + numFmt.Number(offline) + " offline"
	}
	return []figure{c.brokersFigure(), c.controllerFigure(), partitions("Offline", offline, toneError), below,
		under, c.lagFigure(groups)}
}

func toneIf(trouble bool, tone string) string {
	if trouble {
		return tone
	}
	return ""
}

func (c *console) brokersFigure() figure {
	brokers, down := c.CountBrokers()
	note := "none is missing"
	if len(down) == 1 {
		note = "node " + itoa(int64(down[0])) + " is missing"
	} else if len(down) > 1 {
		note = numFmt.Number(int64(len(down))) + " are missing"
	}
	return figure{"Brokers up", numFmt.Number(int64(brokers-len(down))) + " of " + numFmt.Number(int64(brokers)), note,
		toneIf(len(down) > 0, toneError), c.pageURL("view", viewNodes)}
}

func (c *console) controllerFigure() figure {
	f := figure{Label: "Active controller", Value: "unknown", Note: "no voter can be queried",
		Address: c.pageURL("view", viewNodes)}
	voters, responding := c.countVoters()
	if slices.ContainsFunc(c.Nodes, func(n survey.Node) bool { return n.Quorum != nil }) || responding < voters {
		f.Note = numFmt.Number(responding) + " of " + numFmt.Count(voters, "voter") + " up"
		f.Tone = toneIf(responding < voters, toneWarning)
	}
	switch active := c.ActiveController(); {
	case active != nil:
		f.Value = "node " + itoa(int64(active.ID))
		if active.Standalone {
			f.Note = "a single node"
		}
	case c.lacksController():
		f.Value, f.Tone = "none", toneError
	}
	return f
}

// lagFigure counts the lagging groups. It ignores recent lag, because every busy group has a few unread records.
func (c *console) lagFigure(groups []groupSummary) figure {
	var lagging, missed int64
	incomplete := c.GroupsErr() != nil
	for _, g := range groups {
		if g.lag.Missed() {
			lagging, missed = lagging+1, missed+1
		} else if g.lag.AgeMs(c.AtMs) > why.DefaultMinDuration.Milliseconds() {
			lagging++
		} else if g.lag.Undated || g.lag.Partial {
			incomplete = true
		}
	}
	f := figure{"Lagging groups", numFmt.Number(lagging),
		"of " + numFmt.Number(int64(len(groups))) + ", by over " + numFmt.Span(why.DefaultMinDuration.Milliseconds()),
		toneIf(lagging > 0, toneWarning), c.pageURL("view", viewGroups)}
	if incomplete {
		f.Value, f.Note = atLeast(f.Value), "not all could be measured"
	}
	if missed > 0 {
		f.Note, f.Tone = numFmt.Number(missed)+" with records deleted unread", toneError
	}
	return f
}

func atLeast(number string) string { return "≥\u00a0" + number }
