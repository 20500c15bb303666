package lifecycle

import (
	"sync/atomic"
	"time"

	"tidemark/internal/kafka/metadata"
)

// fencingDelay is the time for which a broker that leaves by its own decision stays in the metadata after its last
// leadership has moved. See active.FencingDelay for the reason.
type fencingDelay struct {
	length time.Duration
	end    atomic.Pointer[time.Time] // nil until a leadership has moved
}

// restart records that a leadership has just moved away from this broker.
func (f *fencingDelay) restart() { f.end.Store(new(time.Now().Add(f.length))) }

func (f *fencingDelay) running() bool {
	end := f.end.Load()
	return end != nil && time.Now().Before(*end)
}

// follow restarts the delay if a change takes a leadership from the node. The caller has applied the change, so clients
// get errors from now on.
func (f *fencingDelay) follow(d *metadata.Delta, node int32) {
	for _, topic := range d.Topics() {
		for p := range topic.Partitions() {
			if p.Before != nil && p.After != nil && p.Before.Leader == node && p.After.Leader != node {
				f.restart()
				return
			}
		}
	}
}

// mustStayListed reports whether the broker has to delay a heartbeat that would get it fenced. The delay is useless if
// the broker is fenced already, or if no other broker remains to which its clients could move.
func (m *Manager) mustStayListed() bool {
	if !m.fencingDelay.running() || m.fenced.Load() {
		return false
	}
	for b := range m.observer.Image().Brokers() {
		if b.ID != m.config().NodeID && b.Active() {
			return true
		}
	}
	return false
}

func (m *Manager) leadsNothing() bool {
	for r := range m.ownReplicas(m.observer.Image()) {
		if r.Leader == m.config().NodeID {
			return false
		}
	}
	return true
}
