package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// One wrong clock can still remove data if no in-sync follower reports its clock, which a Kafka broker never does. A
// follower of a Kafka leader expires tombstones, markers and producer ids by its own clock. A follower that runs Kafka
// applies retention by itself and stays in the ISR. If it becomes the leader, the others adopt its log start offset. A
// coordinator expires committed offsets and transactional ids by its own clock.

// peerClocks holds the wall clock that each broker reported in its last replica fetch or response. A log compares its
// own clock with these before it lets data expire, so that one wrong clock deletes nothing early.
//
// A reading is never extrapolated, because that would rely on this broker's clock again. Expiry therefore waits while a
// peer is silent.
type peerClocks struct {
	byBroker sync.Map // broker id to *peerClock
}

type peerClock struct {
	ms          atomic.Int64              // 0 if the broker does not report its clock
	skewedSince atomic.Pointer[time.Time] // nil while the clock agrees with this broker's
}

// maxClockSkew is the difference between two clocks above which a broker logs a warning. It exceeds the time that a
// fetch can be under way.
const maxClockSkew = 5 * time.Minute

// maxClockWait is how long a leader lets one other clock delay expiry. Two brokers cannot tell whose clock is wrong,
// and waiting indefinitely would fill their disks.
const maxClockWait = time.Hour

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
	peer.ms.Store(ms)
	if ms == 0 {
		peer.skewedSince.Store(nil)
		return 0
	}
	own := m.opts.Clock()
	ahead := time.UnixMilli(ms).Sub(own)
	if ahead.Abs() <= maxClockSkew {
		peer.skewedSince.Store(nil)
	} else if peer.skewedSince.CompareAndSwap(nil, new(m.cluster.Clock())) {
		m.opts.Logger.Warn("another broker's clock differs from this one's; check their time synchronization",
			"broker", broker, "ahead", ahead.Round(time.Second))
	}
	return own.UnixMilli()
}

// closest returns the time nearest to own that one of the brokers has reported, so that one agreeing clock is enough.
// If none has reported a time, it returns own. The result is then valid only if all of them have been heard from,
// which means that they do not report their clocks.
func (c *peerClocks) closest(brokers []int32, own time.Time) (time.Time, bool) {
	best := own
	found := false
	heardAll := true
	for _, id := range brokers {
		entry, heard := c.byBroker.Load(id)
		heardAll = heardAll && heard
		if !heard {
			continue
		}
		ms := entry.(*peerClock).ms.Load()
		if t := time.UnixMilli(ms); ms != 0 && (!found || t.Sub(own).Abs() < best.Sub(own).Abs()) {
			best = t
			found = true
		}
	}
	return best, found || heardAll
}

// isOutlier reports whether a broker's clock has differed from this one's for maxClockWait, while no other clock does.
// The last reading of a removed broker counts until this broker restarts, which can only delay expiry.
func (c *peerClocks) isOutlier(broker int32, now time.Time) (outlier bool) {
	for id, entry := range c.byBroker.Range {
		if since := entry.(*peerClock).skewedSince.Load(); since != nil {
			if id != broker {
				return false
			}
			outlier = now.Sub(*since) >= maxClockWait
		}
	}
	return outlier
}

// peerTime returns the [commitlog.Role.PeerTime] for a state. A follower checks its clock against the leader's, and a
// leader against those of its in-sync followers.
func (p *Partition) peerTime(s State) func(own time.Time) (time.Time, bool) {
	leads := s.Leader == p.nodeID
	peers := []int32{s.Leader}
	if leads {
		peers = slices.DeleteFunc(slices.Clone(s.ISR), func(id int32) bool { return id == p.nodeID })
	}
	return func(own time.Time) (time.Time, bool) {
		if leads && len(peers) == 1 && p.cluster.clocks.isOutlier(peers[0], p.cluster.Clock()) {
			return own, true
		}
		return p.cluster.clocks.closest(peers, own)
	}
}
