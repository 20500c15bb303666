package replica

import (
	"testing"
	"time"
)

type leaseFixture struct {
	*Lease
	t   *testing.T
	now time.Time
}

func newLeaseFixture(t *testing.T) *leaseFixture {
	f := &leaseFixture{t: t, now: time.Unix(1e9, 0)}
	f.Lease = NewLease(func() time.Time { return f.now }, nil, func() {})
	return f
}

func (f *leaseFixture) renew(h Heartbeat) {
	f.now = f.now.Add(time.Second)
	h.Sent, h.Expires = f.now, f.now.Add(2*time.Second)
	f.Renew(h)
}

func (f *leaseFixture) wantAllowed(want bool, when string) {
	f.t.Helper()
	if f.allows(nil, 1, false) != want || !f.allows(nil, 1, true) {
		f.t.Errorf("wrong decision %s", when)
	}
}

func TestInterruptedLease(t *testing.T) {
	for name, interrupt := range map[string]func(*leaseFixture){
		"pause":       func(f *leaseFixture) { f.now = f.now.Add(3 * time.Second) },
		"resignation": func(f *leaseFixture) { f.Suspend()() },
	} {
		t.Run(name, func(t *testing.T) {
			f := newLeaseFixture(t)
			f.renew(Heartbeat{Short: true})
			f.wantAllowed(true, "in a short session")
			interrupt(f)
			f.wantAllowed(false, "after the interruption")
			for range 2 {
				f.renew(Heartbeat{Committed: 10, Applied: 9})
				f.wantAllowed(false, "with outdated metadata")
			}
			f.renew(Heartbeat{Short: true, Committed: 11, Applied: 10})
			f.wantAllowed(true, "with current metadata")
			interrupt(f)
			f.now = f.last.Sent.Add(DefaultSessionTimeout)
			f.wantAllowed(true, "after a whole session without a controller")
		})
	}
}

func TestExpiredRegularSessionDelaysNoWrite(t *testing.T) {
	f := newLeaseFixture(t)
	f.renew(Heartbeat{})
	for range 20 {
		f.now = f.now.Add(time.Second)
		f.wantAllowed(true, "without a controller")
	}
	f.renew(Heartbeat{Committed: 10})
	f.wantAllowed(true, "when the controller has returned")
}
