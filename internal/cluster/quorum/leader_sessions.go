package quorum

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/security/auth"
)

// session holds what the heartbeats of one incarnation of a broker have shown. As in Kafka, it begins with the first
// heartbeat, and only time ends it.
type session struct {
	epoch   int64
	contact time.Time
	applied int64 // the last metadata record that the broker has applied
	// handover is the last record that moved a leadership away in a controlled shutdown, or 0 outside of one.
	handover int64
	released bool // the last heartbeat was told to shut down
}

// bars reports whether the process of a session may still run, so that another must not register. One that was released
// and has put its epoch into the clean markers has ended. Kafka waits for the end of the session even then.
func (s *session) bars(r controller.Registration) bool {
	return !s.released || r.PreviousEpoch != s.epoch
}

// Submit is [Quorum.Submit] with regard to the sessions of brokers.
func (l *Leader) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (result any, err error) {
	switch cmd := cmd.(type) {
	case controller.RegisterBroker:
		result, err = l.register(ctx, cmd, who)
	case controller.BrokerHeartbeat:
		result, err = l.heartbeat(ctx, cmd, who)
	case controller.AlterPartition, controller.AllocateProducerIDs:
		l.awaitComparison(ctx)
		result, err = l.Quorum.Submit(ctx, cmd, who)
	default:
		result, err = l.Quorum.Submit(ctx, cmd, who)
	}
	if errors.Is(err, ErrFailed) {
		l.stopped(err)
	}
	return result, err
}

// register lets this node's own broker in at once, because the lock on the log directory shows that its last run has
// ended.
func (l *Leader) register(ctx context.Context, cmd controller.RegisterBroker, who auth.Principal) (any, error) {
	l.membership.Lock()
	defer l.membership.Unlock()
	l.mu.Lock()
	s, last := l.sessions[cmd.BrokerID], l.Image().Broker(cmd.BrokerID)
	cmd.HasSession = cmd.BrokerID != l.o.NodeID && s != nil && last != nil && s.epoch == last.Epoch &&
		s.bars(cmd.Registration)
	l.mu.Unlock()
	result, err := Ask[controller.BrokerRegistered](ctx, l.Quorum, cmd, who)
	if err == nil && s != nil {
		s.applied, s.handover = -1, 0
	}
	if err == nil {
		l.o.Logger.Info("a broker has registered", "broker", cmd.BrokerID, "epoch", result.Epoch)
	}
	return result, err
}

// touch extends or begins a session. For a stale epoch it returns a session that is not kept.
func (l *Leader) touch(id int32, epoch int64) *session {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sessions[id]
	if s == nil || s.epoch != epoch {
		s = &session{epoch: epoch, applied: -1}
	}
	if b := l.Image().Broker(id); b != nil && b.Epoch == epoch {
		s.contact, l.sessions[id] = l.o.Clock(), s
	}
	return s
}

func (l *Leader) heartbeat(ctx context.Context, cmd controller.BrokerHeartbeat, who auth.Principal) (any, error) {
	l.touch(cmd.BrokerID, cmd.BrokerEpoch) // before any wait, so that a slow disk does not end the session
	l.membership.Lock()
	defer l.membership.Unlock()
	s := l.touch(cmd.BrokerID, cmd.BrokerEpoch)
	if cmd.Leaving = s.handover > 0; cmd.Leaving {
		cmd.OthersLag = !l.appliedByAll(s.handover)
	}
	before := l.Image().Broker(cmd.BrokerID)
	reply, err := Ask[controller.HeartbeatReply](ctx, l.Quorum, cmd, who)
	if err != nil {
		return nil, err
	}
	s.applied, s.released = cmd.CurrentOffset, reply.ShouldShutDown
	if l.Image().Broker(cmd.BrokerID) != before { // as in Kafka, any change of the registration calls for a new report
		s.applied = -1
	}
	switch {
	case reply.IsFenced:
		s.handover = 0
	case cmd.WantShutdown && !cmd.Leaving:
		s.handover = l.Image().Offset()
	}
	return reply, nil
}

// appliedByAll reports whether all brokers that stay have applied a record. The caller holds membership.
func (l *Leader) appliedByAll(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for b := range l.Image().Brokers() {
		if s := l.sessions[b.ID]; !b.Fenced && s != nil && s.handover == 0 && s.applied < offset {
			return false
		}
	}
	return true
}

// ExpireSessions fences the brokers whose heartbeats have stopped. Call it several times per session timeout.
func (l *Leader) ExpireSessions(ctx context.Context) error {
	l.membership.Lock()
	defer l.membership.Unlock()
	for {
		cmd, found := l.oldestExpired()
		if !found {
			return nil
		}
		fenced, err := Ask[bool](ctx, l, cmd, auth.Anonymous)
		if err != nil {
			return fmt.Errorf("fence broker %d: %w", cmd.BrokerID, err)
		}
		if fenced {
			l.o.Logger.Warn("fenced a broker, because its heartbeats have stopped", "broker", cmd.BrokerID)
		}
		l.mu.Lock()
		delete(l.sessions, cmd.BrokerID)
		l.mu.Unlock()
	}
}

// oldestExpired does not count the time for which this process stood still. The heartbeats of that time still wait in
// its sockets, and fencing all brokers would take every partition offline.
func (l *Leader) oldestExpired() (cmd controller.FenceBroker, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Clock()
	gap, oldest := now.Sub(l.lastCheck), now.Add(-l.sessionTimeout)
	l.lastCheck = now
	for id, s := range l.sessions {
		if gap > l.sessionTimeout/2 {
			s.contact = s.contact.Add(min(gap, now.Sub(s.contact)))
		}
		if s.contact.Before(oldest) {
			cmd, oldest, found = controller.FenceBroker{BrokerID: id, BrokerEpoch: s.epoch}, s.contact, true
		}
	}
	return cmd, found
}
