package replica

import (
	"testing"
	"time"
)

func TestLeaseReturnsOnlyWithCurrentMetadata(t *testing.T) {
	now := time.Unix(1e9, 0)
	renew := func(l *Lease, h Heartbeat) {
		now = now.Add(time.Second)
		h.Sent, h.Expires = now, now.Add(9*time.Second)
		l.Renew(h)
	}
	for name, interrupt := range map[string]func(*Lease){
		"pause":       func(*Lease) { now = now.Add(10 * time.Second) },
		"fenced":      func(l *Lease) { renew(l, Heartbeat{Fenced: true}) },
		"resignation": func(l *Lease) { l.Suspend()() },
	} {
		l := NewLease(func() time.Time { return now }, nil, func() {})
		want := func(allowed bool, when string) {
			if l.allows(nil, &LeaderAck{}, []int32{2}) != allowed || !l.allows(nil, &LeaderAck{}, nil) {
				t.Errorf("%s: wrong decision %s", name, when)
			}
		}
		renew(l, Heartbeat{})
		renew(l, Heartbeat{})
		want(true, "in a regular session")
		interrupt(l)
		want(false, "after the interruption")
		for range 2 {
			renew(l, Heartbeat{Committed: 10, Applied: 9})
			want(false, "with outdated metadata")
		}
		renew(l, Heartbeat{Committed: 11, Applied: 10})
		want(true, "with current metadata")
	}
}
