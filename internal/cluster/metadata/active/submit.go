package active

import (
	"context"
	"errors"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/record"
)

// Submit executes a command, and returns its result once the records are committed. Canceling ctx does not interrupt a
// command that has started executing. The principal is ignored, because the request handlers perform authorization.
//
// It returns a *[controller.Error] if the command is rejected. It may also fail with [ErrNotLeader],
// commitlog.ErrDiskFull or ctx.Err().
func (c *Controller) Submit(ctx context.Context, cmd controller.Command, _ auth.Principal) (result any, err error) {
	run := func() (any, error) { return c.writer.Execute(cmd) }
	switch cmd := cmd.(type) {
	case controller.RegisterBroker:
		run = func() (any, error) { return c.register(cmd) }
	case controller.BrokerHeartbeat:
		arrived := c.opts.Clock()
		s := c.touchSession(cmd, arrived) // before any wait, so that a slow disk does not end the session
		cmd.ShortSession = cmd.ShortSession && c.allowsShortSessions(c.opts.Consensus.Peers())
		resume := c.suspendShortSession(s, cmd)
		defer resume()
		run = func() (any, error) { return c.heartbeat(cmd, arrived) }
	case controller.ElectLeaders:
		if cmd.Type == 1 { // unclean
			cmd.Brokers = c.collectLogs(ctx, c.Image())
			run = func() (any, error) { return c.writer.Execute(cmd) }
		}
	case controller.AlterPartition, controller.AllocateProducerIDs:
		c.awaitComparison(ctx)
	}
	err = c.runConfirmed(ctx, func() (err error) {
		result, err = run()
		return err
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// runConfirmed runs work under writeMu, and returns once it is safe to report the result. If work committed nothing,
// leadership must be confirmed, because a stale leader may have an outdated image.
func (c *Controller) runConfirmed(ctx context.Context, work func() error) error {
	unconfirmed := false
	err := c.withWriteLock(ctx, func() error {
		before := c.state.Get().end
		err := work()
		unconfirmed = c.state.Get().end == before && !errors.Is(err, errNoSpace)
		return err
	})
	if unconfirmed {
		if confirmErr := c.Confirm(ctx); confirmErr != nil {
			return confirmErr
		}
	}
	return err
}

func (c *Controller) withWriteLock(ctx context.Context, work func() error) error {
	open, cancel := await.WithLifetime(ctx, c.life)
	defer cancel()
	if c.writeMu.LockContext(open) == nil {
		defer c.writeMu.Unlock()
	}
	if err := c.interruption(ctx); err != nil {
		return err
	}
	return work()
}

// interruption returns an error if the Controller is closed or ctx has ended.
func (c *Controller) interruption(ctx context.Context) error {
	if c.life.Err() != nil {
		return ErrNotLeader
	}
	return ctx.Err()
}

// Confirm returns nil if this node still leads, so that an image read before the call held every committed change.
// Otherwise it returns [ErrNotLeader] or ctx.Err().
func (c *Controller) Confirm(ctx context.Context) error {
	open, cancel := await.WithLifetime(ctx, c.life)
	defer cancel()
	err := c.opts.Consensus.Confirm(open, c.opts.Epoch)
	if interrupted := c.interruption(ctx); interrupted != nil || err == nil {
		return interrupted
	}
	return ErrNotLeader
}

// propose commits a batch. After a failed proposal the content of the log is unknown, so the Controller closes.
func (c *Controller) propose(batch record.Batch) error {
	err := c.opts.Consensus.Propose(c.life, c.opts.Epoch, batch)
	if err == nil {
		return nil
	}
	c.end()
	if metalog.IsDiskFull(err) && c.isOnlyVoter() { // otherwise the client finds another leader
		return errNoSpace
	}
	c.opts.Logger.Info("a metadata change was not committed in this epoch", "epoch", c.opts.Epoch, "reason", err)
	return ErrNotLeader
}

func (c *Controller) publish(d *metadata.Delta) {
	c.state.Set(state{image: d.Image(), voters: c.writer.Replay.Voters(), end: c.writer.Replay.Next()})
}

// isOnlyVoter reports whether this node is the only voter.
func (c *Controller) isOnlyVoter() bool { return len(c.state.Get().voters.IDs()) == 1 }
