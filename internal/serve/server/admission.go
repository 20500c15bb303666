package server

import (
	"runtime"
	"runtime/metrics"
	"slices"
	"time"

	"tidemark/internal/base/locks"
)

// On macOS, a node has no admission queues.
//
// A node notices a disconnect only once it has received all data that the client sent before it. If a client has sent
// more requests than fit in the socket's receive buffer, the node may therefore still handle one after the client has
// gone.

// admissionQueue keeps the work of clients out of Go's run queue. The runtime has no priorities, so a heartbeat would
// wait there for one request of every connection. It also polls its sockets only when a thread has nothing else to run,
// or every 10 ms, so runtime.Gosched would not even let the heartbeat arrive.
//
// Work therefore starts only during a time slice. The next slice begins after the runtime has polled its sockets, by
// which time it has run everything that was ready. Nothing is held while the work runs, so a request that blocks delays
// no other.
//
// A slot is the right to be runnable. A waiter that has received one passes it on just before it starts its work, so
// the next waiter runs, and looks at the clock, as soon as a thread is free.
type admissionQueue struct {
	now                func() time.Time
	onWait             func(time.Duration)
	minSlice, maxSlice time.Duration
	poller             poller
	yieldsTo           []*admissionQueue // see yield

	mu          locks.Mutex
	slice       time.Duration
	sliceEnd    time.Time
	freeSlots   int
	waiting     []*admissionWaiter // in the order of arrival
	newestTurns int                // see nextWaiter
	polled      chan struct{}      // closed when the current poll ends; nil if nobody waits for one
	lastDelay   time.Duration      // how long the previous poll took
	runQueue    runQueueGauge
}

// poller is implemented by pollWaiter.
type poller interface {
	wait()
	close()
}

// applicant describes the work that wants to start.
type applicant struct {
	// justWoken says that the goroutine was asleep until this work arrived.
	justWoken bool
	// client is nil for work that must not be dropped.
	client waitingClient
}

type waitingClient interface {
	// hasLeft reports whether nobody wants the result any more. It is called with the time spent in the queue.
	hasLeft(waited time.Duration) bool
}

// admissionWaiter is an applicant that waits for a slot.
type admissionWaiter struct {
	applicant
	since   time.Time
	left    bool          // the client has disconnected during the wait
	granted chan struct{} // closed when the waiter has a slot
}

func newAdmissionQueue(o *Options, slots int, minSlice, maxSlice time.Duration) *admissionQueue {
	return &admissionQueue{now: o.Now, onWait: o.Metrics.RequestQueued, minSlice: minSlice, maxSlice: maxSlice,
		poller: new(pollWaiter), slice: minSlice, freeSlots: slots}
}

// admit waits until the work may start, and returns the length of the current time slice. It returns false if the
// client has left in the meantime.
func (q *admissionQueue) admit(a applicant, now time.Time) (slice time.Duration, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 && q.sliceIsOpen(a, now) {
		return q.slice, true
	}
	ok = q.takeSlot(a, now)
	if ok {
		q.yield()
	}
	if !q.now().Before(q.sliceEnd) {
		q.awaitPoll()
	}
	q.passSlot()
	q.onWait(q.now().Sub(now))
	return q.slice, ok
}

// sliceIsOpen reports whether work may start without waiting. On a node that keeps up, the work has just been woken by
// a poll and delays nobody, so a new slice begins without another poll.
func (q *admissionQueue) sliceIsOpen(a applicant, now time.Time) bool {
	if now.Before(q.sliceEnd) {
		return true
	}
	if !a.justWoken || !q.runQueue.isShort() {
		return false
	}
	q.beginSlice(now, 0)
	return true
}

// shortRunQueue is the number of runnable goroutines that even a single thread gets through soon.
const shortRunQueue = 8

// runQueueGauge reads the length of Go's run queue without allocating.
type runQueueGauge [1]metrics.Sample

func (g *runQueueGauge) isShort() bool {
	g[0].Name = "/sched/goroutines/runnable:goroutines"
	metrics.Read(g[:])
	return g[0].Value.Uint64() <= uint64(max(shortRunQueue, runtime.GOMAXPROCS(0)))
}

// takeSlot waits for a slot, and reports whether the client is still there. It releases mu while it waits.
func (q *admissionQueue) takeSlot(a applicant, now time.Time) bool {
	if q.freeSlots > 0 {
		q.freeSlots--
		return true
	}
	w := &admissionWaiter{applicant: a, since: now, granted: make(chan struct{})}
	q.waiting = append(q.waiting, w)
	q.mu.Unlock()
	<-w.granted
	q.mu.Lock()
	return !w.left
}

// passSlot gives the caller's slot to the next waiter, or frees it if nobody waits.
func (q *admissionQueue) passSlot() {
	if len(q.waiting) == 0 {
		q.freeSlots++
		return
	}
	close(q.nextWaiter().granted)
}

const (
	// newestTurnsPerDeparture is how many turns go to the newest waiters after a client has left. Clients time out in
	// bursts, so one would not be enough.
	newestTurnsPerDeparture = 16
	// Once the oldest waiter has waited for overdueAge, a departure gives only one turn to the newest. A client with a
	// long timeout is then not starved by those with short ones. If all have long timeouts, the oldest waiter leaves
	// during that turn, so the newest still get most turns.
	overdueAge = 6 * time.Second
)

// noteDeparture records that a client has given up after its turn.
func (q *admissionQueue) noteDeparture() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.newestTurns = newestTurnsPerDeparture
}

// nextWaiter removes the waiter whose turn it is. That is the oldest one, unless clients give up. The oldest remaining
// clients are then about to give up too, and would be gone before their responses arrive, so the newest one goes first.
func (q *admissionQueue) nextWaiter() *admissionWaiter {
	oldest := q.waiting[0]
	mayLeave := oldest.client != nil
	waited := q.now().Sub(oldest.since)
	if waited >= overdueAge {
		q.newestTurns = min(q.newestTurns, 1)
	}
	oldest.left = mayLeave && oldest.client.hasLeft(waited)
	if oldest.left {
		q.newestTurns = newestTurnsPerDeparture
	} else if mayLeave && q.newestTurns > 0 {
		q.newestTurns--
		last := len(q.waiting) - 1
		newest := q.waiting[last]
		q.waiting[last] = nil
		q.waiting = q.waiting[:last]
		return newest
	}
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	return oldest
}

const (
	// A queue has a backlog if its oldest waiter has waited for backlogAge.
	backlogAge = 100 * time.Millisecond
	// maxYieldedSlices lets some work start even if the backlog never ends.
	maxYieldedSlices = 64
)

// yield lets time slices pass while one of the queues in yieldsTo has a backlog. It releases mu while it waits.
func (q *admissionQueue) yield() {
	for range maxYieldedSlices {
		if !slices.ContainsFunc(q.yieldsTo, (*admissionQueue).hasBacklog) {
			return
		}
		q.awaitPoll()
	}
}

func (q *admissionQueue) hasBacklog() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiting) > 0 && q.now().Sub(q.waiting[0].since) >= backlogAge
}

// awaitPoll waits until the next slice has begun. It releases mu while it waits.
func (q *admissionQueue) awaitPoll() {
	if polled := q.polled; polled != nil {
		q.mu.Unlock()
		<-polled
		q.mu.Lock()
		return
	}
	q.polled = make(chan struct{})
	q.mu.Unlock()
	start := q.now()
	q.poller.wait()
	end := q.now()
	q.mu.Lock()
	q.beginSlice(end, end.Sub(start))
	close(q.polled)
	q.polled = nil
}

// beginSlice starts a slice after a poll that took delay. Late polls mean that other work, such as compaction, occupies
// every thread. The slice then grows, so that clients keep a share of the CPU. A single late poll does not count: after
// a pause of the whole process, a long slice would only add to the latency.
func (q *admissionQueue) beginSlice(now time.Time, delay time.Duration) {
	usualDelay := min(delay, q.lastDelay)
	q.lastDelay = delay
	q.slice = min(max(usualDelay/2, q.minSlice), q.maxSlice)
	q.sliceEnd = now.Add(q.slice)
}
