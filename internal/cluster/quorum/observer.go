package quorum

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Remote describes the controllers that an [Observer] follows.
type Remote struct {
	ClusterID string
	Dialer    *peer.Dialer
	Listener  string           // the first of controller.listener.names
	Voters    map[int32]string // controller.quorum.voters: host:port by node id
	Bootstrap []string         // controller.quorum.bootstrap.servers

	RequestTimeout time.Duration // controller.quorum.request.timeout.ms; here and below, 0 means Kafka's default
	RetryBackoff   time.Duration // controller.quorum.retry.backoff.ms

	// Stopped is called once, on its own goroutine, if the observer cannot go on. The broker must then stop, because its
	// image no longer changes. Stopped may be nil.
	Stopped func(error)
}

// Observer copies the metadata log from the active controller, and passes commands on to it. It never votes. Create it
// with [Observe].
//
// It publishes only records below the controller's high watermark, because the next controller may drop the others. It
// does not sync its log, because it can fetch lost records again.
//
// One goroutine fetches and another one publishes, so heartbeats find a new controller even while a subscriber is busy.
type Observer struct {
	journal
	found      *metadata.Image // see TakeFound
	remote     Remote
	previewing bool // the controllers must not list this node, which may never join

	life    context.Context // its cause is ErrClosed, or the error that stopped the observer
	end     context.CancelCauseFunc
	running sync.WaitGroup
	ending  sync.Once
	closing sync.Once

	active     watched[*activeController] // nil until a controller has answered
	applied    watched[int64]
	decided    atomic.Int64
	kraftLevel watched[int16]
	trouble    watched[error] // why the last fetch failed

	publishing lock         // taken before turn
	progress   await.Signal // wakes the publisher

	// Guarded by turn.
	replayed  int64    // the loader has the records below this offset
	committed int64    // the records below this offset are final
	current   bool     // committed has reached the high watermark of a controller
	reloaded  bool     // the loader does not continue the published image
	disk      *Options // the original options while the log is in memory, or nil
}

// Observe opens the metadata log and begins to follow the controllers. The image is empty until [Observer.CaughtUp]
// succeeds, because an old image would make the logs of newer topics look like strays.
//
// Errors: ErrVoter, I/O errors.
func Observe(options Options, remote Remote) (*Observer, error) {
	return observe(options, remote, false)
}

// PreviewCluster returns the first image that [Observe] would publish, and changes nothing on disk. Its errors are
// those of Observe and of [Observer.CaughtUp].
func PreviewCluster(ctx context.Context, options Options, remote Remote) (*metadata.Image, error) {
	ob, err := observe(options.forPreview(), remote, true)
	if err != nil {
		return nil, err
	}
	err = ob.CaughtUp(ctx)
	return ob.Image(), errors.Join(err, ob.Close())
}

func observe(options Options, remote Remote, previewing bool) (*Observer, error) {
	setDefault(&remote.RequestTimeout, 2*time.Second)
	setDefault(&remote.RetryBackoff, 20*time.Millisecond)
	if len(remote.Voters)+len(remote.Bootstrap) == 0 {
		return nil, errors.New("no controller is known: set controller.quorum.bootstrap.servers")
	}
	ob := &Observer{journal: newJournal(options), remote: remote, publishing: newLock(),
		progress: await.NewSignal(), reloaded: true, previewing: previewing}
	ob.image.Store(metadata.NewImage())
	ob.applied.set(-1)
	f, err := ob.open()
	if isFull(err) {
		ob.useMemory(err)
		f, err = ob.open()
	}
	if err != nil {
		return nil, fmt.Errorf("open metadata log %s: %w", ob.dir, errors.Join(err, ob.abandon()))
	}
	ob.life, ob.end = context.WithCancelCause(context.Background())
	ob.running.Go(func() { ob.stop(f.run()) })
	ob.running.Go(func() { ob.stop(ob.publishAll()) })
	return ob, nil
}

// stop ends both goroutines. Only the first cause counts.
func (ob *Observer) stop(cause error) {
	ob.ending.Do(func() {
		ob.end(fmt.Errorf("%w: %w", ErrFailed, cause))
		if ob.remote.Stopped != nil {
			go ob.remote.Stopped(cause)
		}
	})
}

// Close waits for the subscribers and closes the log. Commands fail with ErrClosed. A second call does nothing.
func (ob *Observer) Close() (err error) {
	ob.closing.Do(func() {
		ob.ending.Do(func() { ob.end(ErrClosed) })
		ob.running.Wait()
		ob.active.get().close()
		if _, _, err := ob.MaybeSnapshot(); err != nil && !IsFailure(err) { // for Kafka's sake; see removals.go
			ob.o.Logger.Warn("cannot write a snapshot of the metadata", "error", err)
		}
		<-ob.turn
		defer ob.turn.release()
		ob.failure = ErrClosed
		err = ob.closeFull(ob.log.Close())
	})
	return err
}

// MaybeSnapshot works like [Quorum.MaybeSnapshot].
func (ob *Observer) MaybeSnapshot() (SnapshotID, bool, error) {
	<-ob.turn
	defer ob.turn.release()
	if ob.previewing || ob.reloaded || ob.disk != nil || ob.loader.TransactionStart() >= 0 {
		return SnapshotID{}, false, ob.failure
	}
	return ob.snapshotIfDue()
}

// LeaderEpoch returns the leader epoch of the last published record.
func (ob *Observer) LeaderEpoch() int32 { return ob.Image().Epoch() }

// VoterDirectory returns zero, because an observer is not a voter.
func (*Observer) VoterDirectory() kafka.UUID { return kafka.ZeroUUID }

// whileRunning returns a context that also ends when the observer does, and then has the same cause.
func (ob *Observer) whileRunning(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	if ob.life.Err() != nil {
		cancel(context.Cause(ob.life))
	}
	stop := context.AfterFunc(ob.life, func() { cancel(context.Cause(ob.life)) })
	return ctx, func() { stop(); cancel(nil) }
}

// explain adds the last error of a connection to the cause of an ended wait.
func explain(cause, last error) error {
	if last == nil || IsFailure(cause) {
		return cause
	}
	return fmt.Errorf("%w; the last attempt to reach the active controller failed: %s", cause, last.Error())
}
