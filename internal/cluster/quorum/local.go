package quorum

import (
	"context"
	"errors"
	"sync"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// Local takes the place of an [Observer] for the broker that runs in the controller's process. It publishes on its own
// goroutine, so a broker that loads or creates logs does not hold up the heartbeats of the others.
type Local struct {
	*Leader
	published  publication
	publishing lock
	applied    await.Value[int64]

	life    context.Context
	finish  context.CancelFunc
	running sync.WaitGroup

	queueMu sync.Mutex
	queue   []*metadata.Delta
	queued  await.Signal
}

// Follow returns the view of this node's own broker. Call it before any command is submitted.
func (l *Leader) Follow() *Local {
	local := &Local{Leader: l, publishing: newLock(), queued: await.NewSignal()}
	local.life, local.finish = context.WithCancel(context.Background())
	l.Subscribe(local.enqueue)
	local.publishQueued()
	local.running.Go(func() {
		for {
			select {
			case <-local.queued:
				local.publishQueued()
			case <-local.life.Done():
				return
			}
		}
	})
	return local
}

func (l *Local) enqueue(d *metadata.Delta, _ *metadata.Image) {
	l.queueMu.Lock()
	defer l.queueMu.Unlock()
	l.queue = append(l.queue, d)
	l.queued.Raise()
}

func (l *Local) publishQueued() {
	<-l.publishing
	defer l.publishing.release()
	l.queueMu.Lock()
	deltas := l.queue
	l.queue = nil
	l.queueMu.Unlock()
	for _, d := range deltas {
		l.published.publish(d)
		l.applied.Set(l.Image().Offset())
	}
}

// Image returns the broker's image, which may lag the controller's.
func (l *Local) Image() *metadata.Image { return l.published.Image() }

// Subscribe works like [Observer.Subscribe].
func (l *Local) Subscribe(f func(d *metadata.Delta, i *metadata.Image)) (cancel func()) {
	return l.published.subscribe(l.publishing, f)
}

// Applied works like [Observer.Applied].
func (l *Local) Applied() int64 { return l.applied.Get() }

// CaughtUp waits until the broker has applied all that the controller has decided so far.
func (l *Local) CaughtUp(ctx context.Context) error { return l.Await(ctx, l.Leader.Image().Offset()) }

// Await works like [Observer.Await].
func (l *Local) Await(ctx context.Context, offset int64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.life, func() { cancel(ErrClosed) })()
	_, err := l.applied.Await(ctx, func(applied int64) bool { return applied >= offset })
	return err
}

// Submit implements [Door]. A client's change is applied before Submit returns, as on a single node. The broker's own
// commands do not wait for that, because it sends some of them while it holds a lock that its subscriber needs.
func (l *Local) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (any, error) {
	result, err := l.Leader.Submit(ctx, cmd, who)
	if err != nil {
		return nil, err
	}
	switch cmd.(type) {
	case controller.AlterPartition:
		altered := result.(controller.AlterPartitionResult).Partitions
		for i, p := range altered {
			altered[i].Err = withCode(p.Err)
		}
	case controller.RegisterBroker, controller.BrokerHeartbeat, controller.AssignReplicasToDirs,
		controller.AllocateProducerIDs:
	default:
		_ = l.CaughtUp(ctx) // the change holds even if the wait ends early
	}
	return result, nil
}

// withCode gives a refusal the form that it has when it comes from a remote controller.
func withCode(refused *controller.Error) *controller.Error {
	if refused == nil {
		return nil
	}
	for code, reason := range reasons {
		if errors.Is(refused, reason) {
			return RemoteError(code, nil)
		}
	}
	return refused
}

// Close waits for the subscribers and closes the quorum. A second call does nothing.
func (l *Local) Close() error {
	l.finish()
	l.running.Wait()
	return l.Leader.Close()
}
