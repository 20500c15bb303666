package quorum

import (
	"context"
	"sync"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/kafka/metadata"
)

// Relay is the [Observer] of the broker that runs in a controller's process. It publishes on a dedicated goroutine, so
// a broker that loads or creates logs does not hold up the controller.
type Relay struct {
	*Observer
	published  publication
	publishing await.Mutex
	applied    await.Value[int64]

	life    context.Context
	finish  context.CancelCauseFunc
	leave   func() // ends the subscription to the node
	running sync.WaitGroup

	queueMu locks.Mutex
	queue   []*metadata.Delta
	queued  await.Signal
}

// Relay returns a metadata source for the broker in this process.
func (c *Controller) Relay() *Relay {
	r := &Relay{Observer: c.Observer, queued: await.NewSignal()}
	r.life, r.finish = context.WithCancelCause(c.life)
	r.leave = c.Subscribe(r.enqueue)
	r.publishQueued()
	r.running.Go(func() {
		for {
			select {
			case <-r.queued:
				r.publishQueued()
			case <-r.life.Done():
				return
			}
		}
	})
	return r
}

func (r *Relay) enqueue(d *metadata.Delta, _ *metadata.Image) {
	r.queueMu.Lock()
	defer r.queueMu.Unlock()
	r.queue = append(r.queue, d)
	r.queued.Raise()
}

func (r *Relay) publishQueued() {
	r.publishing.Lock()
	defer r.publishing.Unlock()
	r.queueMu.Lock()
	deltas := r.queue
	r.queue = nil
	r.queueMu.Unlock()
	for _, d := range deltas {
		r.published.publish(d)
		r.applied.Set(r.Image().Offset())
	}
}

// Image returns the broker's image, which may lag the controller's.
func (r *Relay) Image() *metadata.Image { return r.published.Image() }

// Subscribe works like [Observer.Subscribe].
func (r *Relay) Subscribe(f func(d *metadata.Delta, i *metadata.Image)) (cancel func()) {
	return r.published.subscribe(&r.publishing, f)
}

// Applied works like [Observer.Applied].
func (r *Relay) Applied() int64 { return r.applied.Get() }

// CaughtUp waits until the broker has applied all that the controller has published so far, and at least one image.
func (r *Relay) CaughtUp(ctx context.Context) error {
	return r.Await(ctx, max(r.Observer.Image().Offset(), 0))
}

// Await works like [Observer.Await].
func (r *Relay) Await(ctx context.Context, offset int64) error {
	ctx, cancel := await.WithLifetime(ctx, r.life)
	defer cancel()
	if _, err := r.applied.Await(ctx, func(applied int64) bool { return applied >= offset }); err != nil {
		return withConnectionError(err, r.lastErr.Get())
	}
	return nil
}

// Close waits for the subscribers. The node stays open. A second call does nothing.
func (r *Relay) Close() error {
	r.finish(ErrClosed)
	r.leave()
	r.running.Wait()
	return nil
}
