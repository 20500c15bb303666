package control

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/security/auth"
	"tidemark/internal/serve/server"
)

// Serve begins to answer brokers on open listeners, and to look after their sessions and leaderships.
//
// stop closes the listeners once the brokers have fetched the last changes, or when its context ends.
func (c *Controller) Serve(s *server.Server, open listeners.Group) (stop func(context.Context)) {
	var serving sync.WaitGroup
	for _, l := range open {
		c.o.Log.Info("the controller accepts brokers", "listener", l.Name, "address", l.Advertised.Address())
		serving.Go(func() {
			if err := s.Serve(l.Listener); !errors.Is(err, server.ErrClosed) {
				c.o.Fail(fmt.Errorf("listener %s has failed: %w", l.Name, err))
			}
		})
	}
	c.scheduleTasks()
	return func(ctx context.Context) {
		c.leader.Drain(ctx)
		_ = s.Shutdown(ctx) // brokers repeat a request that was cut off
		serving.Wait()
	}
}

// sessionChecks is how often per session timeout the controller looks for silent brokers.
const sessionChecks = 16

func (c *Controller) scheduleTasks() {
	every := max(c.o.Settings.Broker().Member.SessionTimeout/sessionChecks, time.Millisecond)
	failing := false
	c.o.Scheduler.Every(every, every, func() {
		err := c.leader.ExpireSessions(c.o.Scheduler.Context())
		if err != nil && !failing && !quorum.IsFailure(err) {
			c.o.Log.Error("a silent broker keeps its leaderships", "error", err)
		}
		failing = err != nil
	})
	own := c.o.Settings.Static().Controller()
	c.scheduleElections(own.UncleanElectionInterval, controller.ReviewLeaders{Unclean: true})
	if own.BalanceLeaders {
		c.scheduleElections(own.BalanceInterval, controller.ReviewLeaders{})
	}
}

func (c *Controller) scheduleElections(every time.Duration, review controller.ReviewLeaders) {
	c.o.Scheduler.Every(every, every, func() {
		var err error
		for more := true; more; {
			more, err = quorum.Ask[bool](c.o.Scheduler.Context(), c.leader, review, auth.Anonymous)
		}
		if err != nil && !quorum.IsFailure(err) && c.o.Scheduler.Context().Err() == nil {
			c.o.Log.Warn("periodic leader elections have failed", "error", err)
		}
	})
}
