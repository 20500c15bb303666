package why

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
)

// DiagnoseCluster answers a question about a whole cluster. It extends a survey with facts that the brokers read from
// their logs, skipping unresponsive nodes. Anything still missing when ctx ends is listed in [Summary.Gaps]. The error
// wraps [ErrNotFound].
func DiagnoseCluster(ctx context.Context, d *noderpc.Mux, c *survey.Cluster, q Question) (*Report, error) {
	g := newSurveyGatherer(c, q)
	// The errors of a selected group or topic are reported even if they are in another area.
	areaNeedsLogs := q.Area != Cluster && q.Area != Controllers && q.Area != Producers
	if q.narrowed() || areaNeedsLogs {
		g.askBrokers(ctx, d)
	} else {
		g.depth = quick
	}
	g.noteMissingGroups()
	g.summary.Largest = g.describeLargest()
	return g.report()
}

// askBrokers takes two rounds of requests. The brokers first describe their logs, and then the transactions that are
// open in any of those logs, because another broker may be the coordinator.
func (g *gatherer) askBrokers(ctx context.Context, d *noderpc.Mux) {
	var asked []int32
	for _, n := range g.nodes {
		if len(n.Disks) > 0 && (!n.Standby || n.ID == g.survey.Self) {
			asked = append(asked, n.ID)
		}
	}
	replies := askLogs.CallEach(ctx, d, g.logsRequests(ctx, asked))
	for _, follows := range []bool{false, true} { // add leader replicas first
		for _, id := range asked {
			g.addReplicas(id, new(replies[id].Response), follows)
		}
	}
	producers, coordinators := g.openProducers(), map[int32][]int64{}
	for _, id := range asked {
		if err := replies[id].Err; err != nil {
			g.noteUnexamined("the logs of broker %d were not examined: %v", id, err)
			continue
		}
		g.addNode(id, new(replies[id].Response))
		if len(producers) > 0 {
			coordinators[id] = producers
		}
	}
	for _, r := range askTransactions.CallEach(ctx, d, coordinators) {
		for _, t := range r.Response {
			g.txns[t.ProducerID] = transaction{id: t.ID, state: t.State, startMs: t.StartMs, timeoutMs: int32(t.TimeoutMs)}
		}
	}
}

// logsRequests builds a request for each broker with the consumer positions in its own replicas. The time limit leaves
// room for the responses to arrive.
func (g *gatherer) logsRequests(ctx context.Context, asked []int32) map[int32]logsRequest {
	common := logsRequest{Question: g.q, GroupTopics: g.groupTopics, Asked: asked, WithInternal: true}
	if deadline, ok := ctx.Deadline(); ok {
		common.Reading = max(deadline.Sub(time.UnixMilli(g.nowMs))*2/3, time.Millisecond)
	}
	requests := map[int32]logsRequest{}
	all := g.positions()
	for _, id := range asked {
		q := common
		for tp, offsets := range all {
			if state := g.stateOf(tp); id == g.survey.Self || state != nil && slices.Contains(state.Replicas, id) {
				q.Positions = append(q.Positions, positions{tp, offsets})
			}
		}
		requests[id] = q
	}
	return requests
}

func (g *gatherer) stateOf(tp kafka.TopicPartition) *metadata.Partition {
	if topic := g.image.Topic(tp.Topic); topic != nil {
		return topic.Partition(tp.Partition)
	}
	return nil
}

// addReplicas adds a broker's leader or follower replicas. The first replica of a partition represents the partition.
func (g *gatherer) addReplicas(broker int32, response *logsResponse, follows bool) {
	for _, r := range response.Replicas {
		if r.Follows != follows || r.Profile == nil || len(r.Profile.Segments) == 0 {
			continue
		}
		p := &partition{TopicPartition: r.TopicPartition, Profile: r.Profile, dir: r.Dir, broker: broker,
			config: response.Configs[r.Topic], mayLag: r.Follows, cleanedTo: r.CleanedTo, cleanerOff: response.CleanerOff,
			onlyTidemark: g.image.OnlyTidemarkServes(r.TopicPartition), repairFailure: r.RepairFailure,
			replicated: g.isReplicated(r.TopicPartition), awaitedSpace: r.AwaitedSpace, expiryDelayed: r.ExpiryDelayed}
		if r.Uncleanable != "" {
			p.uncleanable = errors.New(r.Uncleanable)
		}
		if !g.readOnly {
			p.state = g.stateOf(r.TopicPartition)
		}
		if g.byName[r.TopicPartition] == nil {
			g.addPartition(p)
		} else if p.hasLocalProblem() {
			g.followers = append(g.followers, p)
		}
	}
}

func (g *gatherer) addNode(broker int32, response *logsResponse) {
	g.summary.Bytes, g.summary.BytesRead = g.summary.Bytes+response.Bytes, g.summary.BytesRead+response.BytesRead
	g.logDirs = append(g.logDirs, response.LogDirs...)
	for _, gap := range response.Gaps {
		if g.isMultiBroker() {
			gap = fmt.Sprintf("on broker %d, %s", broker, gap)
		}
		g.noteUnexamined("%s", gap)
	}
	for _, l := range response.Leftovers {
		g.leftovers = append(g.leftovers, leftoverDir{Location: l.Location, bytes: l.Bytes, renamedMs: l.RenamedMs,
			inUse: !g.readOnly, topicID: l.TopicID, broker: broker})
	}
}

// noteMissingGroups records a gap if a coordinator has not listed its groups, so that they are not reported as
// nonexistent.
func (g *gatherer) noteMissingGroups() {
	for _, n := range g.nodes {
		if n.GroupsMissing != "" && (g.q.Group == "" || n.ID == g.survey.CoordinatorOf(g.q.Group)) {
			g.noteUnexamined("some groups of node %d are missing: %s; if this persists, run again with --topic %s", n.ID,
				n.GroupsMissing, kafka.OffsetsTopic)
		}
	}
	if g.q.Group == "" || len(g.selectedGroups) > 0 || g.readOnly || g.image.Topic(kafka.OffsetsTopic) == nil {
		return
	}
	switch n := g.byID[g.survey.CoordinatorOf(g.q.Group)]; {
	case n == nil:
		g.noteUnexamined("group %q was not examined: its partition of %s has no leader", g.q.Group, kafka.OffsetsTopic)
	case n.Err != nil:
		g.noteUnexamined("group %q was not examined: its coordinator, broker %d, does not respond (%v)", g.q.Group, n.ID,
			n.Err)
	case len(n.Disks) == 0:
		g.noteUnexamined("group %q was not examined: its coordinator, broker %d, is not ready", g.q.Group, n.ID)
	}
}

// listUnexamined lists the nodes that did not respond. Such a node counts as a gap only if it may be in service and no
// finding mentions it.
func (g *gatherer) listUnexamined(r *Report) {
	named := map[int32]bool{}
	selected := func(p *partitionState) bool { return g.selectsTopic(p.Topic) }
	for _, finding := range r.Findings {
		for _, id := range finding.Nodes {
			named[id] = true
		}
	}
	for _, n := range g.nodes {
		switch {
		case n.Health.Stalled():
			r.Limits = append(r.Limits, printableLine("Not examined: node %d, because %s.", n.ID, n.Health.Problem.Describe()))
		case n.Err == nil && (n.Broker == nil || len(n.Disks) > 0 || n.NotReadyReason == ""):
			if g.client == nil && n.Broker != nil && !n.ClientHosts.Complete && g.q.covers(Cluster) && !g.q.narrowed() {
				r.Limits = append(r.Limits, printableLine("Not checked: whether clients reach broker %d, which has too many "+
					"client hosts.", n.ID))
			}
		case n.Err == nil:
			r.Limits = append(r.Limits, printableLine("Not examined: broker %d, which is not ready.", n.ID))
		case n.Unresponsive() && n.Broker != nil && !n.Broker.Fenced && !named[n.ID] && g.q.Area != Controllers &&
			(!g.q.narrowed() || slices.ContainsFunc(n.absent.partitions(), selected)):
			r.Gaps = append(r.Gaps, printableLine("broker %d was not examined: %v", n.ID, n.Err))
		default:
			r.Limits = append(r.Limits, printableLine("Not examined: node %d, because %v.", n.ID, n.Err))
		}
	}
}

func (cs *clusterState) isMultiBroker() bool { return len(slices.Collect(cs.image.Brokers())) > 1 }

// withBroker adds to a finding the broker that holds the affected files.
func (cs *clusterState) withBroker(finding *Finding, broker int32) *Finding {
	if cs.survey != nil && cs.isMultiBroker() {
		finding.Sentence, finding.Nodes = fmt.Sprintf("%s That is on broker %d.", finding.Sentence, broker), []int32{broker}
	}
	return finding
}
