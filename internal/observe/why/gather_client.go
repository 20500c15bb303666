package why

import (
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
)

// ClientView is what a Kafka client has found out with standard requests.
type ClientView struct {
	// Findings are about the client's connections. They are reported whatever the question selects.
	Findings []Finding
	// Summary has only Connection, Limits and Gaps.
	Summary
	// Cluster is nil if the client could not connect. Its Self is -1, and it has no sizes and no history. Commit times
	// are known only if the client has watched the groups for a while.
	Cluster *survey.Cluster
	// Unreached is the number of unfenced brokers that the client could not reach. They do not count as up.
	Unreached int
	// FailedLookups are the partitions whose leader returns their offsets, but KAFKA_STORAGE_ERROR for a timestamp.
	FailedLookups []kafka.TopicPartition
	// Bootstrap is an address that works, for suggested commands. Secured is set if it needs SASL or TLS.
	Bootstrap string
	Secured   bool
}

// DiagnoseClient answers a question from a client's view. The error wraps [ErrNotFound].
func DiagnoseClient(v ClientView, q Question) (*Report, error) {
	r := &Report{Summary: v.Summary}
	found := new(clusterState).filterNotes(slices.Clone(v.Findings), Question{Notes: q.Notes || q.Area == Cluster})
	for i := range found {
		found[i].Affects = wholeCluster
	}
	r.Type = "summary"
	if v.Cluster != nil {
		g := newClientGatherer(&v, q)
		var err error
		if r, err = g.report(); err != nil && len(found) == 0 {
			return nil, err
		} else if err != nil {
			g.noteUnexamined("%v", err)
			r = g.hideNotes(g.buildReport())
		}
		r.Partitions = 0 // their replication is checked even if their offsets are unknown
		for topic := range g.image.Topics() {
			if g.selectsTopic(topic.Name) {
				r.Partitions += topic.NumPartitions()
			}
		}
		r.Brokers.Up -= v.Unreached
		r.Brokers.Total += len(g.unlisted)
		// Brokers silently omit the offsets of hidden topics. If a group exists without __consumer_offsets, there are some.
		if q.Group != "" && len(g.selectedGroups) > 0 && g.image.Topic(kafka.OffsetsTopic) == nil {
			r.States[0].Sentence += " This covers only the topics that this user may describe."
		}
	}
	// The rules can only infer a wrong advertised address. The client has tested the addresses, so its findings
	// replace theirs.
	r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool { return f.Cause == "advertised-address" })
	r.Findings = slices.Concat(found, r.Findings)
	r.HiddenNotes += len(v.Findings) - len(found)
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return rank(a) - rank(b) })
	return r, nil
}

func newClientGatherer(v *ClientView, q Question) *gatherer {
	g := newSurveyGatherer(v.Cluster, q)
	g.depth, g.summary, g.client = quick, v.Summary, v
	g.addLimitation("Not checked: topics and groups that this user may not describe, and what only the brokers know: " +
		"disk usage, the contents of logs, controllers, rejected requests and past rebalances. For those, use --admin " +
		"or DIR.")
	return g
}

// describeForClient completes the state of a topic without sizes and timestamps.
func (g *gatherer) describeForClient(name string, all []*survey.Partition) string {
	var offsets int64
	for _, p := range all {
		offsets += p.End - p.Start
	}
	text := " and holds " + numFmt.Count(offsets, "offset") + ". "
	if slices.ContainsFunc(all, func(p *survey.Partition) bool { return p.End > 0 }) {
		text += g.describeEmpty(all)
	}
	if all[0].MinInSync > 0 { // otherwise the user may not describe the configs
		text += g.describeRetention(name, all[0].Retention)
	}
	return text + g.describeReaders(name) + g.missingReaders()
}
