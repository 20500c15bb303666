package monitor

import (
	"context"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/group"
)

type groupState struct{ protocol, state string }

// groupStates lists the states that are shown even without a group, so that an alert on them has a series to read.
var groupStates = []groupState{
	{"classic", "Empty"}, {"classic", "PreparingRebalance"}, {"classic", "CompletingRebalance"}, {"classic", "Stable"},
	{"consumer", "Empty"}, {"consumer", "Assigning"}, {"consumer", "Reconciling"}, {"consumer", "Stable"},
	{"share", "Empty"}, {"share", "Stable"},
	{"streams", "Empty"}, {"streams", "NotReady"}, {"streams", "Assigning"}, {"streams", "Reconciling"},
	{"streams", "Stable"},
}

func (n *Node) collectGroups(ctx context.Context, totals, groups, groupTopics *Page) {
	began := n.Clock()
	answer := make(chan coordinator.Census, 1)
	n.Groups.Census(func(c coordinator.Census) { answer <- c })
	select {
	case <-ctx.Done():
		totals.Add("tidemark_group_queue_seconds", n.Clock().Sub(began).Seconds())
	case c := <-answer:
		totals.Add("tidemark_group_queue_seconds", c.QueueTime.Seconds())
		totals.Add("tidemark_group_queue_length", float64(c.Queued))
		totals.Add("tidemark_group_partitions_loading", float64(c.Loading))
		countGroups(totals, groups, c.Groups)
		n.collectLag(ctx, totals, groups, groupTopics, c.Groups)
	}
}

func countGroups(totals, groups *Page, all []group.Census) {
	counts, offsets := map[groupState]float64{}, 0
	for _, g := range all {
		counts[groupState{g.Kind, g.State}]++
		offsets += len(g.Positions)
		groups.Add("tidemark_group_members", float64(g.Members), g.ID)
	}
	for _, s := range groupStates {
		totals.Add("tidemark_groups", counts[s], s.protocol, s.state)
	}
	totals.Add("tidemark_group_offsets", float64(offsets))
}
