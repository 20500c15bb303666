package replica

import "sync/atomic"

// ReplicationCounts holds a broker's replication metrics.
type ReplicationCounts struct {
	BytesIn, BytesOut                        atomic.Int64
	ISRExpands, ISRShrinks, FailedISRChanges atomic.Int64
	Backfills                                atomic.Int64
	Truncations                              atomic.Int64
	UncleanTruncations                       atomic.Int64 // truncations below the high watermark
	Repairs                                  atomic.Int64 // corrupt segments restored from other replicas
}

// Health describes the replication of a partition. Only its leader reports on the ISR, so that a sum over all brokers
// counts each partition once.
type Health struct {
	Leads, Follows, Leaderless             bool
	UnderReplicated, UnderMinISR, AtMinISR bool
	Stalled                                bool  // the follower's last fetch failed
	Lag                                    int64 // offsets between the follower's end and the leader's high watermark
}

// Health returns the current state. Replicas that a reassignment is adding do not count as missing.
func (p *Partition) Health() Health {
	switch s := p.State(); {
	case s.Leader < 0:
		return Health{Leaderless: true}
	case s.Leader != p.nodeID:
		return Health{Follows: true, Stalled: p.stalled.Load() || p.withdrawn.Load(), Lag: p.lag.Load()}
	default:
		return Health{Leads: true, UnderReplicated: len(s.ISR) < len(s.Replicas)-s.Adding,
			UnderMinISR: !s.enoughInSync(), AtMinISR: len(s.ISR) == s.effectiveMinISR()}
	}
}
