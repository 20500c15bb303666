package commitlog

import (
	"time"

	"tidemark/internal/storage/commitlog/recovery"
)

// Role is everything that a log knows about the replica that it belongs to. It decides what the log may remove: a
// replica that removed more than its leader would spread the loss once it is elected. Its functions may be nil.
type Role struct {
	// Leads lets retention raise the log start offset. A follower only deletes below the leader's log start offset.
	Leads bool
	// HasPeers means that the partition has other replicas, from which the log can get records back.
	HasPeers bool
	// ReplicaBehind means that an assigned replica is not in the ISR, so no tombstone or marker may expire.
	ReplicaBehind bool
	// Expiry, if set, records where tombstones and markers have expired.
	Expiry *ExpiryHistory
	// PeerTime returns the time according to other brokers, or false if it is not known yet. It must not block. If it is
	// nil, the broker's own clock decides alone.
	PeerTime func(own time.Time) (time.Time, bool)
	// Corrupted is called whenever [Reader.CorruptRanges] grows, and by Attach if corruption is already known. Any lock
	// may be held during a call, so it must not block or use the log.
	Corrupted func()
	// StartMoved is called, with no lock held, when DeleteOldSegments or UpdateConfig may have raised the log start
	// offset. These are the only offset changes that the replica does not make explicitly.
	StartMoved func()
}

// initialRole applies until the first call of Attach. It lets nothing expire in a log that has other replicas.
func initialRole(o Options) *Role {
	if o.Kind != recovery.Replica {
		return &Role{Leads: true}
	}
	return &Role{HasPeers: true, PeerTime: func(own time.Time) (time.Time, bool) { return own, false }}
}

// Attach connects the log to its replica, which calls it again whenever the role changes.
func (l *Log) Attach(r Role) {
	l.setRole(&r)
	if l.env.Corruptions() > 0 && l.corruptFrom(0) {
		l.notifyCorruption()
	}
}

// HasPeers reports whether the partition has other replicas at present.
func (r *Reader) HasPeers() bool { return r.role().HasPeers }

func (l *Log) leads() bool { return l.role().Leads }

func (l *Log) notifyCorruption() {
	l.changed()
	if corrupted := l.role().Corrupted; corrupted != nil {
		corrupted()
	}
}

func (l *Log) startMoved() {
	if moved := l.role().StartMoved; moved != nil {
		moved()
	}
}

// ClockRange returns the earlier and the later of this broker's time and that of its peers. Deadlines are set from the
// later time and checked against the earlier one, so that one wrong clock expires nothing. While the peers' time is
// unknown, earliest is the Unix epoch.
func (l *Log) ClockRange(own time.Time) (earliest, latest time.Time, known bool) {
	peer := own
	known = true
	if r := l.role(); r.PeerTime != nil {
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
