package server

import (
	"runtime"
	"time"
)

const (
	// A connection that always has another request waiting yields after a time slice within these bounds.
	minTimeSlice = 500 * time.Microsecond
	maxTimeSlice = 10 * time.Millisecond

	// maxPollWaiters limits the file descriptors of a yieldQueue. One waiter is enough for about eight cores.
	maxPollWaiters = 8
)

// yieldQueue keeps busy connections from starving quiet ones. The Go runtime polls sockets only when a thread has
// nothing else to run, or every 10 ms, so runtime.Gosched is not enough. Instead, a busy connection waits for the next
// poll. Only a few do so at a time, so a quiet connection waits for about one time slice however many are busy.
type yieldQueue chan *yieldSlot

type yieldSlot struct {
	pollWaiter
	lastDelay time.Duration // how long the previous wait took
}

func newYieldQueue() yieldQueue {
	q := make(yieldQueue, min(runtime.GOMAXPROCS(0), maxPollWaiters))
	for range cap(q) {
		q <- new(yieldSlot)
	}
	return q
}

// yield waits for a poll and returns the end of the caller's next time slice. Late polls mean that other work, such
// as compaction, occupies every thread. The slice then grows, so that busy connections keep a share of the CPU.
// A single late poll does not count: after a pause of the whole process, a long slice would only add to the latency.
func (q yieldQueue) yield(now func() time.Time) time.Time {
	w := <-q
	start := now()
	w.wait()
	end := now()
	delay := min(end.Sub(start), w.lastDelay)
	w.lastDelay = end.Sub(start)
	q <- w
	return end.Add(min(max(delay/2, minTimeSlice), maxTimeSlice))
}

// close releases the file descriptors. All connections must have ended.
func (q yieldQueue) close() {
	for range cap(q) {
		w := <-q
		w.close()
		q <- w
	}
}

// yieldIfBusy is called before each request. A connection that had to wait for its client starts a new time slice.
func (c *conn) yieldIfBusy() {
	if c.socket == nil {
		return
	}
	switch now := c.srv.opts.Now(); {
	case c.socket.takeBlocked() || c.sliceEnd.IsZero():
		c.sliceEnd = now.Add(minTimeSlice)
	case now.After(c.sliceEnd):
		c.sliceEnd = c.srv.yields.yield(c.srv.opts.Now)
	}
}
