package server

import (
	"runtime"
	"time"
)

const (
	minTimeSlice = 500 * time.Microsecond
	maxTimeSlice = 10 * time.Millisecond

	// A request above largeRequest bytes is expected to need more than minTimeSlice.
	largeRequest = 64 << 10
)

// demand classifies a connection by the CPU time that it has asked for recently.
type demand int

const (
	// light connections ended their last turn within minTimeSlice.
	light demand = iota
	// bursting connections exceeded it once. That also happens to a light one if the process is paused during its turn,
	// so they do not wait behind the heavy ones.
	bursting
	// heavy connections exceeded it at least twice in a row, or send a large request.
	heavy
	demands
)

// listenerQueues holds the admission queues of one listener. They get one time slice each between two polls, so a long
// queue delays neither the other queues nor the other listeners.
type listenerQueues struct {
	requests   [demands]*admissionQueue
	handshakes *admissionQueue
}

// newListenerQueues gives light connections the longest slice, so that they wait only in an overload. New TLS
// handshakes get the shortest one, so that connected clients are served first.
func newListenerQueues(o *Options) *listenerQueues {
	threads := runtime.GOMAXPROCS(0)
	return &listenerQueues{
		requests: [demands]*admissionQueue{
			light:    newAdmissionQueue(o, threads, maxTimeSlice, maxTimeSlice),
			bursting: newAdmissionQueue(o, threads, minTimeSlice, maxTimeSlice),
			heavy:    newAdmissionQueue(o, threads, minTimeSlice, maxTimeSlice),
		},
		handshakes: newAdmissionQueue(o, 1, minTimeSlice, minTimeSlice),
	}
}

// close releases the file descriptors.
func (l *listenerQueues) close() {
	for _, q := range l.requests {
		q.poller.close()
	}
	l.handshakes.poller.close()
}

// turn is the period in which a connection handles its pipelined requests without queueing again.
type turn struct {
	demand     demand
	start, end time.Time
	lastUsed   time.Time // when the last request in it was handled
}

// nextDemand classifies the connection when its turn is over. idle says that it has had to wait for its client.
func (t *turn) nextDemand(idle bool, requestBytes int) demand {
	switch {
	case requestBytes > largeRequest:
		return heavy
	case idle && t.lastUsed.Sub(t.start) <= minTimeSlice:
		return light
	}
	return min(t.demand+1, heavy)
}

// needsAdmission reports whether the connection's work waits in the listener's queues. The traffic between nodes never
// does, even on a listener that clients also use.
func (c *conn) needsAdmission() bool {
	return c.socket != nil && !c.srv.opts.Controller && !c.info.FromNode.Load()
}

// admitRequest waits until the connection may handle a frame. It returns false if the frame must be dropped.
func (c *conn) admitRequest(frame []byte) bool {
	if !c.needsAdmission() {
		return true
	}
	now := c.srv.opts.Now()
	idle := c.socket.takeBlocked() || c.turn.start.IsZero()
	if !idle && now.Before(c.turn.end) {
		return true
	}
	demand := c.turn.nextDemand(idle, len(frame))
	c.queued = queuedRequest{socket: c.socket, frame: frame}
	length, ok := c.listener.queues.requests[demand].admit(applicant{justWoken: idle, client: &c.queued}, now)
	c.queued = queuedRequest{}
	if demand == light {
		length = minTimeSlice
	}
	start := c.srv.opts.Now()
	c.turn = turn{demand: demand, start: start, end: start.Add(length)}
	return ok
}

// admitHandshake waits until the connection may process the first bytes of a TLS handshake, which cost a signature. It
// returns false if the client has left.
func (c *conn) admitHandshake() bool {
	if !c.needsAdmission() {
		return true
	}
	_, ok := c.listener.queues.handshakes.admit(applicant{justWoken: true, client: queuedHandshake{c.socket}},
		c.srv.opts.Now())
	return ok
}

// admitContinuation waits until work that has already begun may go on. It may be called on any goroutine.
func (c *conn) admitContinuation() {
	if c.needsAdmission() {
		c.listener.queues.requests[light].admit(applicant{justWoken: true}, c.srv.opts.Now())
	}
}
