package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/storage/commitlog"
)

// peerClocks holds the wall clock that each broker reported in its last replica fetch or response. A reading is never
// extrapolated, because that would take this broker's clock. Expiry therefore waits while a peer is silent.
type peerClocks struct {
	byBroker sync.Map // broker id to *peerClock
}

type peerClock struct {
	ms     atomic.Int64 // 0 if the broker does not report its clock
	skewed atomic.Bool
}

// maxClockSkew is the difference between two clocks above which a broker logs a warning. It exceeds the time that a
// fetch can be under way.
const maxClockSkew = 5 * time.Minute

// ExchangeClocks records the clock that another broker has sent, in Unix milliseconds, and returns the one to send
// back. Both are 0 for a broker that does not report its clock.
func (m *Manager) ExchangeClocks(broker int32, ms int64) int64 {
	if m.cluster == nil {
		return 0
	}
	entry, known := m.cluster.clocks.byBroker.Load(broker)
	if !known {
		first := new(peerClock)
		first.ms.Store(ms)
		entry, _ = m.cluster.clocks.byBroker.LoadOrStore(broker, first)
	}
	peer := entry.(*peerClock)
	if peer.ms.Store(ms); ms == 0 {
		return 0
	}
	own := m.opts.Clock()
	ahead := time.UnixMilli(ms).Sub(own)
	if skewed := ahead.Abs() > maxClockSkew; peer.skewed.Swap(skewed) != skewed && skewed {
		m.opts.Logger.Warn("another broker's clock differs from this one's; check their time synchronization",
			"broker", broker, "ahead", ahead.Round(time.Second))
	}
	return own.UnixMilli()
}

// latest returns the latest time that one of the brokers has reported. It returns own if none of them reports its
// clock, and false if that is not known yet.
func (c *peerClocks) latest(brokers []int32, own time.Time) (time.Time, bool) {
	ms, heardAll := int64(0), true
	for _, id := range brokers {
		entry, heard := c.byBroker.Load(id)
		if heardAll = heardAll && heard; heard {
			ms = max(ms, entry.(*peerClock).ms.Load())
		}
	}
	if ms == 0 {
		return own, heardAll
	}
	return time.UnixMilli(ms), true
}

// logRole returns the role of the log in a state. A follower checks its clock against the leader's, and a leader
// against those of its in-sync followers.
func (p *Partition) logRole(s State) commitlog.Role {
	role := commitlog.Role{Leads: s.Leader == p.nodeID || p.cluster == nil}
	var peers []int32
	if !role.Leads {
		peers = []int32{s.Leader}
	}
	for _, id := range s.ISR {
		if role.Leads && id != p.nodeID {
			peers = append(peers, id)
		}
	}
	if p.cluster != nil {
		role.PeerTime = func(own time.Time) (time.Time, bool) { return p.cluster.clocks.latest(peers, own) }
	}
	return role
}
