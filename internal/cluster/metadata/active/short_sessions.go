package active

import (
	"slices"
	"time"

	"tidemark/internal/cluster/metadata/controller"
)

// Kafka's session timeout allows for heartbeats that are 2 s apart, and for long garbage collections. A broker that
// offers frequent heartbeats gets a short session in addition. The short session expires only if the silence is clearly
// the broker's fault. In all other cases, the regular timeout applies.

const (
	// ShortHeartbeatInterval is the heartbeat interval of a broker with a short session.
	ShortHeartbeatInterval = 250 * time.Millisecond
	shortSessionTimeout    = 2 * time.Second
	// lateAfter is the time since the last response after which a heartbeat is late.
	lateAfter = shortSessionTimeout / 2
	// tolerableDelay is the longest delay that does not suggest an overloaded machine.
	tolerableDelay = 500 * time.Millisecond
	// extensionLifetime is how long a late heartbeat extends the timeout.
	extensionLifetime = time.Minute
)

// shortSession is the part of a session that detects a silent broker early. It is guarded by sessions.mu.
type shortSession struct {
	granted   bool
	frequent  bool      // the last heartbeat closely followed the one before, as it can without a short session too
	pending   int       // heartbeats in progress; the broker sends the next one only after the response
	responded time.Time // when the last heartbeat was completed

	extension  time.Duration
	extendedAt time.Time
}

// silence returns how long the controller has been waiting for the next heartbeat.
func (s *shortSession) silence(now time.Time) time.Duration {
	if !s.granted || s.pending > 0 {
		return 0
	}
	return now.Sub(s.responded)
}

func (s *shortSession) isLate(now time.Time) bool { return s.silence(now) > lateAfter }

// isInterrupted is like isLate, but also holds if the heartbeat has arrived, and is still waiting for its response. It
// includes a broker that has given up its short session because of writes with acks=1.
func (s *shortSession) isInterrupted(now time.Time) bool {
	return (s.granted || s.frequent) && !s.responded.IsZero() && now.Sub(s.responded) > lateAfter
}

func (s *shortSession) timeout(now time.Time) time.Duration {
	if now.Sub(s.extendedAt) > extensionLifetime {
		return shortSessionTimeout
	}
	return shortSessionTimeout + s.extension
}

// noteArrival extends the timeout after a heartbeat that was late, because an overloaded broker may be later still.
//
// The extension is twice the delay, unless the current one is longer. For example, a heartbeat that is 1 s late raises
// the timeout from 2 s to 4 s, for extensionLifetime.
func (s *shortSession) noteArrival(now time.Time) {
	delay := s.silence(now) - ShortHeartbeatInterval
	timeout := s.timeout(now)
	if delay > tolerableDelay && delay < timeout && shortSessionTimeout+2*delay >= timeout {
		s.extension = 2 * delay
		s.extendedAt = now
	}
	s.frequent = now.Sub(s.responded) <= lateAfter
	s.pending++
}

// suspendShortSession stops the short timeout while a heartbeat is handled.
func (c *Controller) suspendShortSession(s *session, h controller.BrokerHeartbeat) (resume func()) {
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	s.short.noteArrival(c.opts.Clock())
	s.short.granted = h.ShortSession
	if h.WantShutdown { // the silence that follows says nothing about the network
		s.short.frequent = false
	}
	return func() {
		c.sessions.mu.Lock()
		defer c.sessions.mu.Unlock()
		s.short.pending--
		s.short.responded = c.opts.Clock()
	}
}

func (c *Controller) allowsShortSessions(peers []Peer) bool {
	return c.opts.FastFailover && !slices.ContainsFunc(peers, func(p Peer) bool { return p.Java })
}

// noteDisruption restarts all short timeouts if this controller was stalled, or if the heartbeats of most brokers are
// interrupted, which points to its own network. The heartbeats that arrived just before such a fault count too, because
// they wait for a quorum that cannot respond. The caller holds sessions.mu.
func (c *Controller) noteDisruption(now time.Time) {
	interrupted := 0
	for _, s := range c.sessions.byBroker {
		if s.short.isInterrupted(now) {
			interrupted++
		}
	}
	if now.Sub(c.sessions.lastCheck) > tolerableDelay || 2*interrupted > len(c.sessions.byBroker) {
		c.sessions.disrupted = now
	}
}

// shortSessionExpired reports whether a broker can be fenced before the regular timeout. The caller holds sessions.mu.
func (c *Controller) shortSessionExpired(id int32, s *session, peers []Peer, now time.Time) bool {
	if !c.allowsShortSessions(peers) || now.Sub(c.sessions.disrupted) <= shortSessionTimeout {
		return false
	}
	if !s.alive.IsZero() {
		return s.short.silence(now) > s.short.timeout(now)
	}
	// The broker may still be looking for this controller. But if it shares its process with a voter, such as the
	// previous leader, the quorum shows how long that process has been silent.
	p, _ := findPeer(peers, id)
	return p.FastFailover && now.Sub(p.Heard) > shortSessionTimeout && now.Sub(s.contact) > tolerableDelay
}
