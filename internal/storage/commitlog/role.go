package commitlog

import "time"

// Role tells the log of a replica what it may remove. A replica that removed more than its leader would spread the loss
// once it is elected.
type Role struct {
	// Leads lets retention raise the log start offset. A follower only deletes below the leader's log start offset.
	Leads bool
	// PeerTime returns the time according to other brokers, or false if it is not known yet. It must not block. If it is
	// nil, the broker's own clock decides alone.
	PeerTime func(own time.Time) (time.Time, bool)
}

// SetRole sets the role. Until the first call, no records or producers expire in a log that has other replicas.
func (l *Log) SetRole(r Role) { l.role.Store(&r) }

func (l *Log) leads() bool {
	if r := l.role.Load(); r != nil {
		return r.Leads
	}
	return !l.o.refetches()
}

// ClockRange returns the earlier and the later of this broker's time and that of its peers. Deadlines are set from the
// later time and checked against the earlier one, so that one wrong clock expires nothing. While the peers' time is
// unknown, earliest is the Unix epoch.
func (l *Log) ClockRange(own time.Time) (earliest, latest time.Time, known bool) {
	r := l.role.Load()
	peer, known := own, r != nil || !l.o.refetches()
	if r != nil && r.PeerTime != nil {
		peer, known = r.PeerTime(own)
	}
	switch {
	case !known:
		return time.UnixMilli(0), own, false
	case peer.UnixMilli() < own.UnixMilli():
		return peer, own, true
	}
	return own, peer, true
}

// ExpiryTime returns the time by which records and producers expire; see [Log.ClockRange].
func (l *Log) ExpiryTime(own time.Time) time.Time {
	earliest, _, _ := l.ClockRange(own)
	return earliest
}
