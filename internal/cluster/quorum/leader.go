package quorum

import (
	"context"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka/metadata"
)

// Leader is a [Quorum] that serves several brokers: it keeps their sessions and lets them fetch the log. Create it
// with [Lead].
type Leader struct {
	*Quorum
	sessionTimeout time.Duration
	stopped        func(error)

	serving  context.Context // ends the waits of fetches
	endWaits context.CancelFunc
	end      await.Value[int64] // the offset after the published image
	compared await.Value[bool]  // see awaitComparison

	membership sync.Mutex // held while a command that depends on sessions is decided; taken before turn

	mu        sync.Mutex // guards the fields below; taken last
	sessions  map[int32]*session
	lastCheck time.Time // of the sessions
	followers map[int32]Follower

	// Guarded by turn.
	sent      int64     // no broker has got a record at or above this offset from this process
	firstSent time.Time // zero until a broker has fetched
	warned    time.Time // of a broker with unknown records
}

// Lead makes q, which was opened with Options.Shared, serve other brokers. Those that are unfenced get one session in
// which to find it. If the controller cannot go on, stopped is called, and the node must stop.
func Lead(q *Quorum, sessionTimeout time.Duration, stopped func(error)) *Leader {
	l := &Leader{Quorum: q, sessionTimeout: sessionTimeout, stopped: stopped,
		sessions: map[int32]*session{}, lastCheck: q.o.Clock(), followers: map[int32]Follower{}}
	l.serving, l.endWaits = context.WithCancel(context.Background())
	l.compared.Set(true)
	for b := range q.Image().Brokers() {
		if !b.Fenced {
			l.touch(b.ID, b.Epoch)
		}
		if !b.Fenced && b.ID != q.o.NodeID {
			l.compared.Set(false)
		}
	}
	q.Subscribe(func(_ *metadata.Delta, image *metadata.Image) { l.end.Set(image.Offset() + 1) })
	return l
}

// KRaftVersion returns the level of kraft.version.
func (l *Leader) KRaftVersion() int16 {
	if l.dynamic.Load() {
		return 1
	}
	return 0
}

// halt refuses all further commands and fetches. The caller holds the turn.
func (l *Leader) halt(cause error) {
	l.failure = fmt.Errorf("%w: %w", ErrFailed, cause)
	l.stopped(cause)
}

// Drain prepares a stop. Until ctx ends, it waits for the brokers that are shutting down or have not fetched the last
// change: a leader that missed the departure of this node's broker would wait for its replicas. It then answers the
// waiting fetches.
func (l *Leader) Drain(ctx context.Context) {
	if l.anyActive(func(*metadata.Broker) bool { return true }) {
		await.Sleep(ctx, stopTogether)
	}
	for ctx.Err() == nil && l.anyActive(l.needsController) {
		await.Sleep(ctx, 10*time.Millisecond)
	}
	l.endWaits()
}

// stopTogether is the time in which brokers that were signalled together with the controller begin their shutdown.
const stopTogether = 300 * time.Millisecond

// anyActive reports whether a condition holds for an unfenced broker of another node.
func (l *Leader) anyActive(holds func(*metadata.Broker) bool) bool {
	for b := range l.Image().Brokers() {
		if !b.Fenced && b.ID != l.o.NodeID && holds(b) {
			return true
		}
	}
	return false
}

func (l *Leader) needsController(b *metadata.Broker) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return b.InControlledShutdown || l.followers[b.ID].EndOffset < l.end.Get()
}
