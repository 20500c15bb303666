package server

import (
	"slices"
	"time"
)

// lane is a part of a [budget] that grants whole reservations. If nothing else is held, it also grants one above its
// limit, because a frame of any permitted size must get through. While its memory is needed, it closes the holders that
// do not keep [pace].
//
// The lock of the budget must be held for all methods but sweep.
type lane struct {
	budget      *budget
	limit, used int64
	holders     map[*claim]struct{}
	waiting     []*waiter // in the order of arrival
	grants      int       // to waiters
	refused     int64     // the largest reservation since the last sweep that failed and does not wait
	watched     bool      // a sweep is due
}

func newLane(b *budget, limit int64) lane {
	return lane{budget: b, limit: limit, holders: map[*claim]struct{}{}}
}

type waiter struct {
	claim    *claim
	n        int64
	urgentAt time.Time // before that, it lets others go first and has nobody closed
	finished int       // frames of its connection
	granted  chan struct{}
}

func (w *waiter) urgent(now time.Time) bool { return !now.Before(w.urgentAt) }

func (l *lane) fits(n int64) bool { return l.used == 0 || l.used+n <= l.limit }

func (l *lane) hold(c *claim, n int64) {
	l.used, c.reserved = l.used+n, c.reserved+n
	l.holders[c] = struct{}{}
}

func (l *lane) free(c *claim) {
	l.used, c.reserved = l.used-c.reserved, 0
	delete(l.holders, c)
	l.grant()
}

func (l *lane) enter(w *waiter) {
	l.waiting = append(l.waiting, w)
	l.grant()
	l.watch(0)
}

func (l *lane) leave(w *waiter) {
	l.waiting = slices.DeleteFunc(l.waiting, func(other *waiter) bool { return other == w })
	l.grant()
}

// grant serves waiters until the next one does not fit.
func (l *lane) grant() {
	for len(l.waiting) > 0 {
		i := l.next()
		w := l.waiting[i]
		if !l.fits(w.n) {
			return
		}
		l.waiting = slices.Delete(l.waiting, i, i+1)
		l.grants++
		l.hold(w.claim, w.n)
		close(w.granted)
	}
}

// next returns the position of the waiter to serve. Whether a client will stall shows only after it was served, so in
// the order of arrival a crowd of such clients would cost everybody a paceGrace each. The turn therefore passes from
// the oldest waiter, so that none starves, to the newest, and then to the one that has finished most frames.
func (l *lane) next() int {
	now := l.budget.now()
	oldest, newest, proven := -1, -1, -1
	for i, w := range l.waiting {
		if !w.urgent(now) {
			continue
		}
		if newest = i; oldest < 0 {
			oldest = i
		}
		if proven < 0 || w.finished >= l.waiting[proven].finished {
			proven = i
		}
	}
	return max([...]int{oldest, newest, proven}[l.grants%3], 0)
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

// sweep closes as many of the holders that are behind as the lane needs.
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

func (l *lane) victims(now time.Time) (victims []*pace) {
	wanted := l.refused
	for _, w := range l.waiting {
		if w.urgent(now) {
			wanted += w.n
		}
	}
	if wanted == 0 && !l.overfull() {
		return nil
	}
	missing := l.used + wanted - l.limit
	for c := range l.holders {
		if c.evicted {
			missing -= c.reserved
		}
	}
	for c := range l.holders {
		if missing > 0 && !c.evicted && c.client.behind(now) {
			c.evicted, missing = true, missing-c.reserved
			victims = append(victims, c.client)
		}
	}
	return victims
}
