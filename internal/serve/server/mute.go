package server

import (
	"fmt"
	"os"
	"time"
)

// nextFrame reads the next request once the connection is no longer muted by a quota. It waits for the first byte
// before checking, because the response to an earlier request can mute the connection during that wait. Waiting also
// detects when a muted client disconnects.
func (c *conn) nextFrame() (*buffer, error) {
	if _, err := c.frames.in.Peek(1); err != nil {
		return nil, err
	}
	if err := c.waitUnmuted(); err != nil {
		return nil, err
	}
	return c.frames.next(c.ctx)
}

// waitUnmuted waits until the throttle time is over. That can be days, so the idle timeout still applies, as in Kafka.
func (c *conn) waitUnmuted() error {
	for {
		c.mu.Lock()
		until := c.muteUntil
		c.mu.Unlock()
		if until.IsZero() {
			return nil
		}
		now := c.srv.opts.Now()
		wait := until.Sub(now)
		switch {
		case wait <= 0:
			return nil
		case c.draining.Load():
			return errDraining
		case c.ctx.Err() != nil:
			return c.ctx.Err()
		}
		if idle := c.srv.opts.IdleTimeout; idle > 0 && !c.waiting() {
			left := idle - now.Sub(time.Unix(0, c.used.Load()))
			if left <= 0 {
				return fmt.Errorf("throttled for longer than connections.max.idle.ms: %w", os.ErrDeadlineExceeded)
			}
			wait = min(wait, left)
		}
		c.wakeReader.Wait(c.ctx, wait)
	}
}
