package replica

import (
	"maps"
	"slices"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
)

const (
	// followerPatience is how long acks=1 waits for a follower before that follower counts as slow.
	followerPatience = 50 * time.Millisecond
	// slowPeriod is how long a follower then counts as slow.
	slowPeriod = time.Second
	// recheckInterval is how often the waiting appends are checked while their partitions do not change.
	recheckInterval = 20 * time.Millisecond
)

// Lease decides whether a broker may acknowledge a record with acks=1 that an in-sync follower lacks. A failover would
// lose that record, so it may do so only where Kafka would not fail over either: during a regular session.
//
// With a short session, acks=1 therefore waits for the followers. If one is slow, the broker switches to a regular
// session and stops waiting for it. It offers a short session again once those records are committed.
//
// No method waits for a partition lock or a disk.
type Lease struct {
	clock        func() time.Time
	timer        Timer
	heartbeatNow func()

	mu           locks.Mutex // taken after Partition.hwMu
	last         Heartbeat
	fastFailover bool      // the controller has accepted the last offer of a short session
	granted      bool      // until last.Expires
	suspensions  int       // see Suspend
	interrupted  time.Time // when the broker may last have lost leaderships
	required     int64     // the metadata offset that shows those losses

	slowUntil   map[int32]time.Time     // by follower
	uncommitted map[*Partition]struct{} // may have acknowledged records above the high watermark
	waiting     map[*Partition]struct{} // have appends that wait; nil unless a recheck is scheduled
}

// Heartbeat is the outcome of a successful heartbeat.
type Heartbeat struct {
	Sent, Expires       time.Time // the controller does not end the session before Expires
	OfferedShort, Short bool
	Fenced              bool
	// Committed is the controller's metadata offset, or 0 if it is unknown. Applied is the broker's.
	Committed, Applied int64
}

// NewLease returns a lease that is not granted yet. The clock must be monotonic, and heartbeatNow must not block.
func NewLease(clock func() time.Time, timer Timer, heartbeatNow func()) *Lease {
	return &Lease{clock: clock, timer: timer, heartbeatNow: heartbeatNow, slowUntil: map[int32]time.Time{},
		uncommitted: map[*Partition]struct{}{}}
}

// OfferShortSession reports whether the next heartbeat may offer a short session. The lease ends first if the
// controller is expected to accept.
func (l *Lease) OfferShortSession() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock()
	maps.DeleteFunc(l.slowUntil, func(_ int32, until time.Time) bool { return now.After(until) })
	maps.DeleteFunc(l.uncommitted, func(p *Partition, _ struct{}) bool {
		_, committed := p.acknowledgedState()
		return committed
	})
	if !l.fastFailover {
		return true
	}
	offer := len(l.slowUntil)+len(l.uncommitted) == 0
	l.granted = l.granted && !offer
	return offer
}

// Renew records a heartbeat, and reports whether the next one should follow soon.
//
// The first heartbeat after a pause unfences the broker, and its response does not show that the leaderships have
// moved. So the lease returns only with a later heartbeat, once the broker has applied the metadata of the first.
func (l *Lease) Renew(h Heartbeat) (soon bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h.OfferedShort {
		l.fastFailover = h.Short
	}
	if h.Fenced {
		l.interrupted = h.Sent
	}
	continuous := l.last.Sent.After(l.interrupted) && l.clock().Before(l.last.Expires)
	if !continuous {
		l.required = h.Committed
	}
	current := continuous && h.Applied >= l.required
	l.last, l.granted = h, current && !h.Short
	return l.fastFailover || !current && !h.Fenced
}

// InSession reports whether the last heartbeat is so recent that the broker's session cannot have expired.
func (l *Lease) InSession() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.clock().Before(l.last.Expires)
}

// Suspend makes acks=1 wait for all in-sync followers while the broker gives up leaderships.
func (l *Lease) Suspend() (resume func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.suspensions++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.suspensions--
		l.granted, l.interrupted = false, l.clock()
		l.heartbeatNow()
	}
}

// Unreplicated returns the partitions with acknowledged records that an in-sync follower may lack.
func (l *Lease) Unreplicated() map[kafka.TopicIDPartition]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := map[kafka.TopicIDPartition]bool{}
	for p := range l.uncommitted {
		if replicated, _ := p.acknowledgedState(); !replicated {
			ids[kafka.TopicIDPartition{TopicID: p.TopicID, Partition: p.ID}] = true
		}
	}
	return ids
}

// Idle reports whether no append waits for its acknowledgment.
func (l *Lease) Idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waiting == nil
}

// allows reports whether an uncommitted append may be acknowledged although the given followers lack it.
func (l *Lease) allows(p *Partition, a *LeaderAck, lacking []int32) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock()
	if a.since.IsZero() {
		a.since = now
	}
	awaited := func(id int32) bool { return l.fastFailover && now.After(l.slowUntil[id]) }
	for _, id := range lacking {
		if awaited(id) && now.Sub(a.since) >= followerPatience {
			l.slowUntil[id] = now.Add(slowPeriod)
			l.heartbeatNow()
		}
	}
	valid := l.granted && l.suspensions == 0 && now.Before(l.last.Expires)
	if len(lacking) > 0 && (!valid || slices.ContainsFunc(lacking, awaited)) {
		return false
	}
	l.uncommitted[p] = struct{}{}
	return true
}

// recheckSoon notifies the watchers of a partition after recheckInterval at the latest.
func (l *Lease) recheckSoon(p *Partition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting == nil {
		l.scheduleRecheck()
	}
	l.waiting[p] = struct{}{}
}

// scheduleRecheck requires that the caller holds mu.
func (l *Lease) scheduleRecheck() {
	l.waiting = map[*Partition]struct{}{}
	l.timer(recheckInterval, func() {
		l.mu.Lock()
		due := l.waiting
		if l.waiting = nil; len(due) > 0 {
			l.scheduleRecheck()
		}
		l.mu.Unlock()
		for p := range due {
			p.notify()
		}
	})
}
