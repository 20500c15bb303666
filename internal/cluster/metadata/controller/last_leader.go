package controller

import (
	"slices"

	"tidemark/internal/kafka/metadata"
)

// A member of the ELR has every committed record, but not those that the leader has acknowledged with acks=1 since that
// member left the ISR. Kafka elects it at once, and the last leader then truncates those records, even if it is already
// running again. Here the election first waits for the last leader, for as long as unclean recovery waits for any
// replica. Either outcome is a clean election.

// lastLeader returns the leader before the change. For a leaderless partition whose logs are compared, it returns the
// last known leader instead.
func (c *partitionChange) lastLeader() int32 {
	if p := c.partition; leaderless(p) && len(p.LastKnownELR) > 0 && c.d.comparesLogs(p) {
		return p.LastKnownELR[0]
	}
	return c.partition.Leader
}

// defersToLastLeader reports whether the result of cleanLeader must wait for RecoverPartitions.
func (c *partitionChange) defersToLastLeader(candidate int32) bool {
	p := c.partition
	if len(c.isr) > 0 || candidate == metadata.NoLeader || slices.Contains(p.ISR, candidate) {
		return false
	}
	last := c.lastLeader()
	return last != candidate && slices.Contains(c.replicas(), last) && c.d.comparesLogs(p)
}

// decideAgainst chooses between the last leader and an available member of the ELR. The last leader may have lost
// records in a crash, so it wins only if its log proves to be intact and longer.
func (in recoveryInput) decideAgainst(lastLeader, eligible int32) Recovery {
	r := Recovery{Logs: in.logs, Best: eligible, Clean: true, Elected: true}
	last := in.logOf(lastLeader)
	other := in.logOf(eligible)
	if last == nil {
		r.Missing = []int32{lastLeader}
	}
	switch {
	case last != nil && last.Incomplete:
		r.Reason = "the last leader has lost records"
	case last != nil && other != nil && last.endsAfter(*other):
		r.Best = lastLeader
		r.Reason = "the last leader has more records than the eligible leader replica"
	case last != nil && other != nil:
		r.Reason = "the last leader has no more records than the eligible leader replica"
	case in.uncleanAllowed && !in.expectsMore:
		r.Reason = "unclean.leader.election.enable is set"
	case in.timedOut:
		r.Reason = "the logs were not reported in time"
	default:
		r.Elected = false
		r.Pending = true
		r.Reason = "the last leader may be about to return"
	}
	return r
}
