package replica

import (
	"maps"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
)

const (
	// DefaultSessionTimeout is assumed for the controllers, whose config a broker does not know.
	DefaultSessionTimeout = 9 * time.Second
	// regularSessionPeriod is how long a broker keeps the regular session after a write with acks=0 or acks=1.
	regularSessionPeriod = 10 * time.Minute
	// recheckInterval is how often the waiting appends are checked while their partitions do not change.
	recheckInterval = 20 * time.Millisecond
)

// Lease keeps a broker from losing records with acks=1 in a failover that Kafka would not make.
//
// With acks=1, a leader acknowledges records that no follower has yet, and a failover loses them. Tidemark fails over
// in two cases in which Kafka does not: when a short session expires before the regular timeout, and when a broker
// gives up leaderships by itself. A broker that takes writes with acks=1 therefore uses the regular session, and
// acknowledges them at once.
//
// The lease is interrupted if the broker gives up leaderships, or if it still had a short session that may have
// expired. An unreplicated append then waits until the broker knows which partitions it leads, or until the regular
// timeout has passed, after which Kafka would have replaced it too. A fast failover can still occur if the broker
// pauses just as it accepts the first such write.
//
// No method waits for a partition lock or a disk.
type Lease struct {
	clock        func() time.Time
	timer        Timer
	heartbeatNow func()

	mu             locks.Mutex // taken after Partition.hwMu
	last           Heartbeat   // the last successful one
	regularUntil   time.Time   // no short session is offered before this time
	suspensions    int         // see Suspend
	interruptedAt  time.Time   // since when the broker may have lost leaderships without knowing it, or zero
	requiredOffset int64       // once the broker has applied the metadata up to here, it knows of those losses

	uncommitted map[*Partition]int64    // the end of the records that each has acknowledged above its high watermark
	waiting     map[*Partition]struct{} // have appends that wait; nil unless a recheck is scheduled
}

// Heartbeat is the outcome of a successful heartbeat.
type Heartbeat struct {
	Sent, Expires time.Time // the controller does not end the session before Expires
	Short         bool      // the controller has granted a short session
	// Committed is the controller's metadata offset, or 0 if it is unknown. Applied is the broker's.
	Committed, Applied int64
}

// NewLease returns the lease of a broker. The clock must be monotonic, and heartbeatNow must not block.
func NewLease(clock func() time.Time, timer Timer, heartbeatNow func()) *Lease {
	return &Lease{clock: clock, timer: timer, heartbeatNow: heartbeatNow, uncommitted: map[*Partition]int64{}}
}

// useRegularSession records a write to a replicated partition whose producer does not wait for the followers.
func (l *Lease) useRegularSession() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock()
	if now.After(l.regularUntil) {
		l.heartbeatNow()
	}
	l.regularUntil = now.Add(regularSessionPeriod)
}

// OfferShortSession reports whether the next heartbeat may offer a short session.
func (l *Lease) OfferShortSession() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.uncommitted, func(p *Partition, _ int64) bool {
		_, committed := p.acknowledgedState()
		return committed
	})
	return l.clock().After(l.regularUntil) && len(l.uncommitted) == 0
}

// Renew records a heartbeat, and reports whether the lease is still interrupted.
//
// The first heartbeat after a pause unfences the broker, and its response does not show that the leaderships have
// moved. So an interruption ends only with a later heartbeat, once the broker has applied the metadata of the first.
func (l *Lease) Renew(h Heartbeat) (interrupted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkInterrupted() && !l.last.Sent.After(l.interruptedAt) { // h is the first heartbeat since the interruption
		l.requiredOffset = h.Committed
	} else if h.Applied >= l.requiredOffset {
		l.interruptedAt = time.Time{}
	}
	l.last = h
	return l.checkInterrupted()
}

// checkInterrupted records the expiry of a short session, and reports whether the lease is interrupted. The caller
// holds mu.
func (l *Lease) checkInterrupted() bool {
	now := l.clock()
	if l.last.Short && now.After(l.last.Expires) && l.last.Sent.After(l.interruptedAt) {
		l.interruptedAt = l.last.Sent
	}
	return now.Before(l.interruptedAt.Add(DefaultSessionTimeout))
}

// Interrupted reports whether the broker may have lost leaderships without knowing it.
func (l *Lease) Interrupted() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mayHaveLostLeaderships()
}

// mayHaveLostLeaderships implements [Lease.Interrupted]. The caller holds mu.
func (l *Lease) mayHaveLostLeaderships() bool { return l.suspensions > 0 || l.checkInterrupted() }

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
		l.interruptedAt = l.clock()
		l.heartbeatNow()
	}
}

// Unreplicated returns the partitions with acknowledged records that an in-sync follower may lack.
func (l *Lease) Unreplicated() map[kafka.TopicIDPartition]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	ids := map[kafka.TopicIDPartition]bool{}
	for p, end := range l.uncommitted {
		if p.hw.Load() >= end { // this needs no lock, so it also works while the disk hangs
			continue
		}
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

// allows reports whether an uncommitted append may be acknowledged, and if so remembers its partition. replicated means
// that all in-sync followers have the append, so that a clean election cannot lose it.
func (l *Lease) allows(p *Partition, end int64, replicated bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !replicated && l.mayHaveLostLeaderships() {
		return false
	}
	l.uncommitted[p] = max(l.uncommitted[p], end)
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

// scheduleRecheck starts a timer that notifies the waiting partitions. Appends that still wait then call recheckSoon
// again, and the timers end after an interval without such a call. The caller holds mu.
func (l *Lease) scheduleRecheck() {
	l.waiting = map[*Partition]struct{}{}
	l.timer(recheckInterval, func() {
		l.mu.Lock()
		due := l.waiting
		l.waiting = nil
		if len(due) > 0 {
			l.scheduleRecheck()
		}
		l.mu.Unlock()
		for p := range due {
			p.notify()
		}
	})
}
