package server

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/memlimit"
)

var errLeftWhileWaiting = errors.New("the client disconnected while a request waited for an earlier one")

// lastRequest describes the request that a connection has passed to the handler most recently.
type lastRequest struct {
	key    kmsg.Key
	serial bool // see protocol.Request.Serial
}

// waitForTurn waits until the next request may be read. As in Kafka, that is after all earlier responses were sent, so
// a request sees the effects of the earlier ones. Until then it stays in the socket, and uses no memory budget.
func (c *conn) waitForTurn() error {
	if c.nextOverlaps() {
		return c.waitForRoom(c.srv.opts.MaxInFlight)
	}
	return c.waitForRoom(1)
}

// nextOverlaps reports whether the next request may start while earlier ones wait. Only consecutive Produce or
// OffsetCommit requests may: they wait for replication after their writes are in order, and clients send many at once.
// Waiting requests are not charged to any memory budget, so none overlap near the process memory limit.
func (c *conn) nextOverlaps() bool {
	pipelined := (c.last.key == kmsg.Produce || c.last.key == kmsg.OffsetCommit) && !c.last.serial
	return pipelined && c.waiting() && !c.srv.opts.MemoryLimit.Above(memlimit.Connections) &&
		c.frames.nextHasKey(c.last.key)
}

// waitForRoom waits until fewer than limit requests are in flight, and their unsent responses use little memory.
func (c *conn) waitForRoom(limit int) error {
	for {
		c.mu.Lock()
		room := c.inFlight < limit && c.unsent <= maxUnsent
		closing := c.closing
		c.mu.Unlock()
		if c.draining.Load() {
			return errDraining
		}
		if closing { // Kafka would never read the next request either, because it handles one at a time
			<-c.ctx.Done()
			return c.ctx.Err()
		}
		if room {
			return c.ctx.Err()
		}
		select {
		case <-c.wakeReader:
			c.wakeups.Add(1)
		case <-c.startIdleTimer():
			if c.socket.ended() {
				c.fail(ClientClosed, errLeftWhileWaiting)
			}
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
}

// startIdleTimer returns a channel that says when to check whether the client has disconnected, or nil for never. The
// check is needed because a fetch may wait for days. An earlier one would drop the last requests of a closing client,
// such as a LeaveGroup behind a JoinGroup, which Kafka handles until its idle timeout.
func (c *conn) startIdleTimer() <-chan time.Time {
	timeout := c.srv.opts.IdleTimeout
	if timeout < 0 || c.socket == nil {
		return nil
	}
	if c.idleTimer == nil {
		c.idleTimer = time.NewTimer(timeout)
	} else {
		c.idleTimer.Reset(timeout)
	}
	return c.idleTimer.C
}
