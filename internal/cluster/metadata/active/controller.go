package active

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/vfs"
)

// ErrNotLeader means that the Controller is closed. A change that fails with it may still be committed.
var ErrNotLeader error = &controller.Error{Reason: controller.ErrNotController,
	Message: "The controller is no longer the active one."}

// Options are the inputs of a [Controller].
type Options struct {
	Leader
	FS  vfs.FS // the file system that holds the log
	Log *metalog.Replica
	// The Controller takes ownership of Replay. It must be at the end of the log, all of which is committed.
	Replay       *metalog.Replay
	Consensus    Consensus
	DescribeLogs DescribeLogsFunc // nil if no broker can respond

	Predecessor int32  // the last leader that this node followed, or -1
	Listener    string // name of the listener on which voters reach each other

	SessionTimeout time.Duration
	FastFailover   bool // allows short sessions
	Logger         *slog.Logger
	// Stopped is called if the node must stop, because it is the only voter and has lost records.
	Stopped func(error)
}

// Controller is the active controller of one epoch. Create it with [Open].
type Controller struct {
	opts   Options
	opened time.Time

	life     context.Context // canceled with ErrNotLeader when the Controller closes
	end      func()
	serving  context.Context // canceled to complete the waiting fetches
	endWaits context.CancelFunc

	writeMu  await.Mutex // held while a change is decided and committed
	writer   Writer      // guarded by writeMu
	state    await.Value[state]
	changing atomic.Bool // a request to add or remove a voter is in progress

	sessions  sessions
	followers followers
	history   history
	recovery  recovery

	tickMu  await.Mutex
	failing bool // the last Tick failed; guarded by tickMu
}

// state is the result of replaying the committed records.
type state struct {
	image  *metadata.Image
	voters metalog.Voters
	end    int64 // the offset of the next record
}

// Open activates a leader whose first record is committed. It writes the voter set if only the bootstrap snapshot has
// it, aborts an open transaction, writes the bootstrap records of a new cluster, and registers this controller. A
// second Open in the same process normally writes nothing.
//
// Unfenced brokers get one session timeout in which to find this controller.
func Open(ctx context.Context, options Options) (*Controller, error) {
	if err := CheckOutdated(options.FS, filepath.Dir(options.Log.Dir())); err != nil {
		return nil, err
	}
	c := &Controller{opts: options, opened: options.Clock()}
	c.writer = Writer{Leader: options.Leader, Replay: options.Replay, Commit: c.propose, Publish: c.publish,
		Space: c.space, Peers: c.currentPeers}
	life, end := context.WithCancelCause(context.Background())
	c.life = life
	c.end = func() { end(ErrNotLeader) }
	c.serving, c.endWaits = context.WithCancel(life)
	c.followers.byID = map[int32]Follower{}
	c.publish(options.Replay.Publish())
	c.beginHistory()
	stopWatching := context.AfterFunc(ctx, c.end) // ctx limits only the activation
	defer stopWatching()
	if err := c.activate(); err != nil {
		c.end()
		return nil, fmt.Errorf("become the active controller of epoch %d: %w", c.opts.Epoch, err)
	}
	c.beginSessions()
	return c, nil
}

func (c *Controller) activate() error {
	if err := c.recordSelf(); err != nil {
		return err
	}
	if c.Image().MetadataVersion() > 0 {
		return c.writer.Activate(nil)
	}
	bootstrap, err := c.opts.Log.Bootstrap()
	if err != nil {
		return err
	}
	return c.writer.Activate(bootstrap)
}

// Close deactivates the controller. It does not wait: a change in progress fails with [ErrNotLeader].
func (c *Controller) Close() { c.end() }

// Done returns a channel that is closed after Close, after a failed proposal, or when this voter is removed.
func (c *Controller) Done() <-chan struct{} { return c.life.Done() }

// Epoch returns the leader epoch.
func (c *Controller) Epoch() int32 { return c.opts.Epoch }

// Image returns the committed metadata.
func (c *Controller) Image() *metadata.Image { return c.state.Get().image }

// KRaftVersion returns the level of kraft.version.
func (c *Controller) KRaftVersion() int16 { return c.state.Get().voters.KRaftVersion }

// Tick fences the brokers whose sessions have ended, and records the voters' new directory ids and addresses. Call it
// about ten times a second. It waits only if it has something to write, and it logs its failures.
func (c *Controller) Tick(ctx context.Context) error {
	c.tickMu.Lock()
	defer c.tickMu.Unlock()
	err := c.endSessions(ctx)
	if err == nil {
		err = c.recordVoters(ctx)
	}
	if err != nil && !c.failing && c.life.Err() == nil && ctx.Err() == nil {
		c.opts.Logger.Error("the active controller cannot write the metadata", "error", err)
	}
	c.failing = err != nil
	return err
}
