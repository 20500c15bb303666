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
// records in a crash, or may have been restored from a copy, so it wins only if no committed record can be lost.
func (in recoveryInput) decideAgainst(lastLeader, eligible int32) Recovery {
	r := Recovery{Logs: in.logs, Best: eligible, Clean: true, Elected: true}
	last := in.logOf(lastLeader)
	other := in.logOf(eligible)
	if last == nil {
		r.Missing = []int32{lastLeader}
	}
	switch compared := last != nil && other != nil; {
	case slices.Contains(in.offline, lastLeader), last != nil && last.Incomplete:
		r.Reason = "the last leader's log is offline or incomplete"
	case compared && !last.endsAfter(*other):
		r.Reason = "the last leader has no later records"
	case compared && (last.EndOffset < other.HighWatermark || last.divergesUncommitted(*other)):
		r.Reason = "the last leader may lack committed records"
	case compared:
		r.Best = lastLeader
		r.Reason = "the last leader has later records than the eligible leader replica"
	case in.uncleanAllowed && !in.expectsMore:
		r.Reason = "unclean.leader.election.enable is set"
	case in.timedOut:
		r.Reason = "the last leader's log could not be compared in time"
	default:
		r.Elected = false
		r.Pending = true
		r.Reason = "the last leader may still report its log within tidemark.unclean.recovery.timeout.ms"
	}
	return r
}

// electBeforeClearELR ends the wait for the last leader in the topics whose ELR the given records clear. Afterwards,
// those partitions would have no replica left that can be elected cleanly.
func (d *decider) electBeforeClearELR(clearELRs []metadata.Record) {
	cleared := map[string]bool{}
	for _, r := range clearELRs {
		cleared[r.Body.(*metadata.ClearELRRecord).TopicName] = true
	}
	if len(cleared) == 0 {
		return
	}
	for t := range d.Image.Topics() {
		if !cleared[t.Name] && !cleared[""] { // an empty name stands for all topics
			continue
		}
		for id, p := range t.Partitions() {
			c := d.newElection(t, id, p)
			if eligible := c.cleanLeader(); c.defersToLastLeader(eligible) {
				c.recoverWith(eligible)
				d.change(c)
			}
		}
	}
}
