package server

import (
	"context"
	"math"
	"sync"
	"time"
)

const (
	// A request or an answer of up to smallFrame bytes is not counted, so it never waits.
	smallFrame = 16 << 10
	// usualFrame covers the batches of producers with default settings.
	usualFrame = 2 << 20
)

// budget limits the memory of the requests and answers of all connections.
//
// Most of it is the pool, from which a request takes memory as its bytes arrive. Nobody waits for the pool, so slow
// clients may stay in it. A frame that finds it full reserves all that it still needs in a [lane], and may wait for
// that. It never waits a second time, so frames that are partly read cannot block each other.
//
// Usual frames have their own lanes, because a large one takes long even at a good pace. Answers have their own,
// because a request keeps its memory while its answer waits.
type budget struct {
	now func() time.Time
	// onWait, if set, is told how long each wait has taken.
	onWait func(time.Duration)

	mu                sync.Mutex // also guards the lanes and all claims
	poolLimit, pooled int64
	requests, answers lanes
}

type lanes struct{ usual, large lane }

func (l *lanes) forFrame(size int64) *lane {
	if size <= usualFrame {
		return &l.usual
	}
	return &l.large
}

// newBudget divides limit between the pool and the lanes. 0 or less means no limit.
func newBudget(limit int64, now func() time.Time) *budget {
	if limit <= 0 {
		limit = math.MaxInt64
	}
	part := limit / 16
	b := &budget{now: now, poolLimit: 10 * part}
	b.requests = lanes{usual: newLane(b, 3*part), large: newLane(b, part)}
	b.answers = lanes{usual: newLane(b, part), large: newLane(b, part)}
	return b
}

// claim is the memory that one request or answer holds.
type claim struct {
	budget *budget
	lane   *lane // where it goes if the pool is full
	client *pace

	pooled, reserved int64
	evicted          bool
}

// take takes n bytes from the pool, if it has them.
func (c *claim) take(n int64) bool { return c.takeBelow(n, c.budget.poolLimit) }

// takeAhead is like take, for bytes that have not arrived. They may fill only half of the pool.
func (c *claim) takeAhead(n int64) bool { return c.takeBelow(n, c.budget.poolLimit/2) }

func (c *claim) takeBelow(n, limit int64) bool {
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pooled+n > limit {
		return false
	}
	b.pooled, c.pooled = b.pooled+n, c.pooled+n
	return true
}

// reserve takes n bytes from the lane, if it has them and nobody waits. Otherwise the lane begins to make room.
func (c *claim) reserve(n int64) bool {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	l := c.lane
	if len(l.waiting) == 0 && l.fits(n) {
		l.hold(c, n)
		return true
	}
	l.refused = max(l.refused, n)
	l.watch(0)
	return false
}

// force takes n bytes from the lane even if it is full, for memory that is already in use.
func (c *claim) force(n int64) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.lane.hold(c, n)
	c.lane.watch(0)
}

// slowWait is how long a client that does not keep pace itself waits before others are closed for it. A crowd of slow
// producers thus takes turns.
const slowWait = 5 * time.Second

// await waits until the lane grants n bytes. If ctx ends first, it returns the error of ctx. The caller must release
// the claim in both cases.
func (c *claim) await(ctx context.Context, n int64, slow bool) error {
	b, began := c.budget, c.budget.now()
	w := &waiter{claim: c, n: n, urgentAt: began, finished: c.client.framesFinished(), granted: make(chan struct{})}
	if slow {
		w.urgentAt = began.Add(slowWait)
	}
	b.mu.Lock()
	c.lane.enter(w)
	granted := c.reserved > 0
	b.mu.Unlock()
	if granted {
		return nil
	}
	if b.onWait != nil {
		defer func() { b.onWait(b.now().Sub(began)) }()
	}
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		b.mu.Lock()
		defer b.mu.Unlock()
		c.lane.leave(w)
		return ctx.Err()
	}
}

// release gives everything back. c may be nil.
func (c *claim) release() {
	if c == nil {
		return
	}
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.budget.pooled, c.pooled = c.budget.pooled-c.pooled, 0
	if c.reserved > 0 {
		c.lane.free(c)
	}
}
