package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// ActiveController returns nil unless this node is the active controller.
func (c *Controller) ActiveController() *active.Controller {
	if activeCtl := c.activeCtl.Load(); activeCtl != nil && c.leads(c.leadership.Get(), activeCtl.Epoch()) {
		return activeCtl
	}
	return nil
}

// activateWhenLeader opens an active.Controller whenever this node is the leader and has none. That can happen several
// times per epoch, because an active.Controller closes after a failed proposal, when its image may be wrong.
func (c *Controller) activateWhenLeader() error {
	for c.life.Err() == nil {
		r, err := c.leadership.Await(c.life, func(r leadership) bool { return r.established })
		if err != nil {
			return err
		}
		err = c.runActive(r.epoch)
		if err == nil {
			continue
		}
		fatal := c.leads(c.leadership.Get(), r.epoch) && !errors.Is(err, controller.ErrNotController) &&
			!metalog.IsDiskFull(err) && !c.isRepairable(err)
		if fatal {
			return err
		}
		c.o.Logger.Debug("could not become the active controller", "epoch", r.epoch, "error", err)
		await.Sleep(c.life, tick)
	}
	return c.life.Err()
}

// runActive opens an active.Controller and drives its periodic work. It returns nil when that controller closes, as it
// does when the node loses the leadership.
func (c *Controller) runActive(epoch int32) error {
	epochCtx, end := context.WithCancel(c.life)
	defer end()
	c.running.Go(func() {
		defer end()
		_, _ = c.leadership.Await(epochCtx, func(r leadership) bool { return !c.leads(r, epoch) })
	})
	activeCtl, err := c.openActive(epochCtx, epoch)
	if err != nil {
		return err
	}
	defer activeCtl.Close()
	defer context.AfterFunc(epochCtx, activeCtl.Close)()
	if c.options.Prepare != nil {
		if err := c.options.Prepare(epochCtx, activeCtl); err != nil {
			return err
		}
	}
	c.o.Logger.Info("this node is the active controller", "epoch", epoch, "end_offset", c.EndOffset())
	c.activeCtl.Store(activeCtl)
	defer c.activeCtl.Store(nil)
	c.running.Go(func() {
		for await.Sleep(epochCtx, tick) {
			c.recovered.Add(int64(activeCtl.RecoverPartitions(epochCtx)))
		}
	})
	for {
		_ = activeCtl.Tick(epochCtx) // it logs its failures
		select {
		case <-activeCtl.Done():
			return nil
		case <-time.After(tick):
		}
	}
}

// openActive waits until the whole log is committed, including the last proposal of the previous active.Controller.
func (c *Controller) openActive(ctx context.Context, epoch int32) (*active.Controller, error) {
	if _, err := c.leadership.Await(ctx, func(r leadership) bool { return r.committed >= c.EndOffset() }); err != nil {
		return nil, err
	}
	if err := c.publishCommitted(); err != nil {
		return nil, err
	}
	c.stateMu.Lock()
	replay := c.replay.Fork()
	c.stateMu.Unlock()
	return active.Open(ctx, active.Options{FS: c.o.FS, Log: c.log, Replay: replay, Consensus: consensus{c},
		DescribeLogs: c.options.DescribeLogs, Predecessor: c.predecessor.Swap(metalog.None),
		Leader:   c.o.leader(epoch, c.currentDirectoryID, c.options.Incarnation),
		Listener: c.remote.Listener, SessionTimeout: c.options.SessionTimeout, Logger: c.o.Logger, Stopped: c.stop,
		FastFailover: c.options.FastFailover})
}

// PersistVoters returns once a snapshot contains the voter change at or before an offset. Until then, a restart would
// forget that the change was committed, and a sole remaining voter would need the removed one to get elected.
func (c *Controller) PersistVoters(ctx context.Context, offset int64) {
	if c.Await(ctx, offset) == nil {
		_, _, _ = c.MaybeSnapshot() // the change is committed anyway, and the next call tries again
	}
}

// Fetch serves the metadata log. A leader does so even before it is active, because the voter that it needs for its
// first commit may have to truncate its log and fetch a snapshot. There is no high watermark at that point.
//
// It returns active.ErrNotLeader if this node is not the leader, or any error of [active.Controller.Fetch].
func (c *Controller) Fetch(ctx context.Context, f active.Fetch) (metalog.FetchResult, error) {
	rejected := metalog.FetchResult{StartOffset: c.log.Start().EndOffset, HighWatermark: -1}
	// Reject the fetch if another node leads a later epoch. A leader whose disk hangs cannot step down, so its brokers
	// would otherwise stay with it and be fenced by the new leader.
	if _, overtaken := c.transport.Leader(c.leadership.Get().epoch + 1); overtaken {
		return rejected, active.ErrNotLeader
	}
	if activeCtl := c.ActiveController(); activeCtl != nil {
		return activeCtl.Fetch(ctx, f)
	}
	if !c.leads(c.leadership.Get(), f.LeaderEpoch) || c.isOnlyVoter(c.currentParticipation().voters) {
		return rejected, active.ErrNotLeader
	}
	got, err := c.log.ServeFetch(f.Offset, f.LastEpoch, 0)
	if err != nil || got.Snapshot == nil && got.Diverging == nil || !c.leads(c.leadership.Get(), f.LeaderEpoch) {
		return rejected, active.ErrNotLeader
	}
	got.HighWatermark = -1
	return got, nil
}

// ReadSnapshot returns a chunk of a snapshot and the size of its file. A former leader keeps serving it, because it may
// have stepped down only because it had no majority without the voter that is downloading it.
//
// It returns the same errors as [active.Controller.ReadSnapshot].
func (c *Controller) ReadSnapshot(leaderEpoch int32, id metalog.SnapshotID, position int64, maxBytes int32,
) ([]byte, int64, error) {
	if activeCtl := c.ActiveController(); activeCtl != nil {
		return activeCtl.ReadSnapshot(leaderEpoch, id, position, maxBytes)
	}
	chunk, size, err := c.log.ReadSnapshot(id, position, int(maxBytes))
	if errors.Is(err, kerr.SnapshotNotFound) || c.leadership.Get().epoch != leaderEpoch {
		return nil, 0, active.ErrNotLeader
	}
	return chunk, size, err
}

// LocalView gives the request handlers of the controller listener access to the metadata. Unlike [Observer.Submit], its
// Submit method never sends a command to another node.
type LocalView struct{ ctl *Controller }

// LocalView returns the metadata view for the request handlers of the controller listener.
func (c *Controller) LocalView() LocalView { return LocalView{c} }

// Image returns the newest committed metadata that this node has.
func (v LocalView) Image() *metadata.Image {
	if activeCtl := v.ctl.ActiveController(); activeCtl != nil {
		return activeCtl.Image()
	}
	return v.ctl.Image()
}

// Submit implements [Submitter]. It fails with active.ErrNotLeader unless this node is the active controller. A
// client's change is in effect on this node when Submit returns.
func (v LocalView) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (any, error) {
	activeCtl := v.ctl.ActiveController()
	if activeCtl == nil {
		return nil, active.ErrNotLeader
	}
	result, err := activeCtl.Submit(ctx, cmd, who)
	switch cmd.(type) {
	case controller.BrokerHeartbeat, controller.AlterPartition: // these must not wait for a snapshot
	default:
		if err == nil {
			_ = v.ctl.Await(ctx, activeCtl.Image().Offset()) // the change is committed even if the wait ends early
		}
	}
	return result, err
}
