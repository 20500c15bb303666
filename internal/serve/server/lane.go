package server

import "time"

// lane is a part of a [budget] that grants whole reservations. If nothing else is held, it also grants one above its
// limit, because a frame of any permitted size must get through. While its memory is needed, it closes the holders that
// do not keep [pace].
//
// The lock of the budget must be held for all methods but sweep.
type lane struct {
	share
	queue
	budget *budget
	// spills lets waiters use the pool too. Large frames do not, because they would fill it before they have arrived.
	spills  bool
	refused int64 // the largest reservation since the last sweep that failed and does not wait
	watched bool  // a sweep is due
}

func (l *lane) fits(n int64) bool { return l.used == 0 || l.hasRoom(n) }

func (l *lane) enter(w *waiter) {
	l.add(w)
	l.grant()
	l.watch(0)
}

func (l *lane) leave(w *waiter) {
	l.remove(w)
	l.grant()
}

// grant serves waiters until the next one does not fit.
func (l *lane) grant() {
	for len(l.waiting) > 0 {
		w := l.next(l.budget.now())
		switch pool := &l.budget.pool; {
		case l.fits(w.n):
			l.hold(w.claim, w.n)
		case l.spills && pool.hasRoom(w.n):
			pool.hold(w.claim, w.n)
		default:
			return
		}
		l.remove(w)
		l.turn++
		close(w.granted)
	}
}

// sweepInterval is the time between sweeps while memory is short.
const sweepInterval = paceGrace / 10

// watch starts a sweep after a delay, if memory is short.
func (l *lane) watch(delay time.Duration) {
	if !l.watched && (len(l.waiting) > 0 || l.refused > 0 || l.overfull()) {
		l.watched = true
		time.AfterFunc(delay, l.sweep)
	}
}

func (l *lane) overfull() bool { return l.used > l.limit && len(l.holders) > 1 }

// sweep closes as many of the holders that do not keep pace as the waiters need.
func (l *lane) sweep() {
	l.budget.mu.Lock()
	l.grant() // a waiter may have become urgent
	victims := l.victims(l.budget.now())
	l.watched, l.refused = false, 0
	l.watch(sweepInterval)
	l.budget.mu.Unlock()
	for _, client := range victims {
		client.evict()
	}
}

// victims chooses among the lane's own holders, and among those of the pool only if the lane does not cope.
func (l *lane) victims(now time.Time) (victims []*pace) {
	if wanted := l.refused + l.wantedSince(now); wanted > 0 || l.overfull() {
		victims = l.makeRoom(wanted, now)
	}
	if wanted := l.wantedSince(now.Add(-paceGrace)); l.spills && wanted > 0 {
		victims = append(victims, l.budget.pool.makeRoom(wanted, now)...)
	}
	return victims
}
