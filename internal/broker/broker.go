package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/memlimit"
	"tidemark/internal/base/network"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/vfs"
)

// Options configure a broker. Properties is required.
type Options struct {
	// Properties are the node's static configs, as in a server.properties file. config.FillStandalone adds the missing
	// keys that a single node needs.
	Properties map[string]string
	Logger     *slog.Logger // nil disables logging
	// LogLevel is the initial level of all loggers; nil means the level of Logger. An operator can change the levels at
	// run time, but not to below that of Logger.
	LogLevel slog.Leveler
	FS       vfs.FS          // defaults to the real file system
	Network  network.Network // defaults to the real network
	// Clock is the clock of the logs, replicas, coordinators and request handlers. It defaults to time.Now.
	Clock func() time.Time
	// Heap makes the node enforce its memory limit, which also configures the garbage collector. It is nil in a program
	// that embeds a broker, because that program owns the heap.
	Heap memlimit.Heap
	// Version is the version of the program.
	Version string
	// ReadOnly lists paths to serve without changing anything on disk: log directories, other directories that contain
	// partition directories, or individual partition directories. If it is set, log.dirs is ignored.
	ReadOnly []string
	// RestorePoint, unless 0, selects a point of the backups in ReadOnly.
	RestorePoint int
	// SystemProperties are the -D options of KAFKA_OPTS, which may name the JAAS file.
	SystemProperties map[string]string
	// LostGuards are the protections requested by settings that config.ListenOn has removed from Properties.
	LostGuards []config.Guard
	// AcceptStrays allows partition directories that are not in the metadata to be renamed to *-stray. Without it, they
	// prevent startup on a controller, and on a node whose log directories were last used by another program.
	AcceptStrays bool
	// AcceptLostLogs recreates partitions as empty if their directory is missing, or their log directory is not online
	// at startup.
	AcceptLostLogs bool
	// ForTests makes a single node create the offsets topic during startup, so that the first consumer need not retry.
	// It also removes the warning that the default admin port is taken.
	ForTests bool
	// TestDefaults keeps Kafka's defaults for syncing and for deleted topics; see config.Deployment.
	TestDefaults bool
	// FencingDelay, unless zero, replaces the two seconds for which a broker that stops stays in the metadata. It is for
	// tests that stop many brokers on the real clock.
	FencingDelay time.Duration
	// ClusterID is the cluster id for new log directories; if it is empty, a random one is chosen. Log directories
	// that already have an id keep it.
	ClusterID string
	// FirstUsers holds the passwords of the SCRAM users of a new cluster, by name.
	FirstUsers map[string]string
	// ConnectToPeer, if set, makes [Check] try the other nodes of the cluster.
	ConnectToPeer peercheck.Connector
	// Intercept, if set, wraps the handler of all requests. image returns the current metadata.
	Intercept func(next protocol.Handler, image func() *metadata.Image) protocol.Handler
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Network == nil {
		o.Network = network.System
	}
	return o
}

// Broker is a running node, in any role.
type Broker struct {
	base     *baseNode
	role     role
	stopping sync.Once
}

// Start starts a broker and returns once it serves clients. Stop it with [Broker.Stop]. A controller in a quorum waits
// for the other voters until ctx ends, so start them concurrently.
//
// If another process holds a log directory, the error wraps vfs.ErrLocked. Other errors are a *config.Error, a
// *ownership.RefusedError, or come from the disk or the network.
func Start(ctx context.Context, o Options) (*Broker, error) {
	p := newProcess(o)
	b, err := start(ctx, p)
	if err != nil {
		return nil, errors.Join(err, p.stops.run(context.Background(), rollback))
	}
	return b, nil
}

// start takes a role through its phases. It ends early if ctx ends or the node fails.
func start(ctx context.Context, p *process) (*Broker, error) {
	b, err := configure(ctx, p)
	if err != nil {
		return nil, err
	}
	ctx, cancel := await.WithLifetime(ctx, p.lifetime)
	defer cancel()
	if err = cmp.Or(b.role.check(ctx), ctx.Err()); err == nil {
		err = b.role.start(ctx)
	}
	if err = cmp.Or(context.Cause(p.lifetime), err); err != nil {
		return nil, err
	}
	b.base.metrics.SetStartTime(time.Since(p.started))
	b.role.becomeReady()
	return b, nil
}

// configure picks the role and runs its configure phase.
func configure(ctx context.Context, p *process) (b *Broker, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if p.opts.Properties, err = p.secrets.Resolve(p.opts.Properties); err != nil {
		return nil, err
	}
	if p.opts.FirstUsers, err = p.secrets.ResolvePasswords(p.opts.Properties, p.opts.FirstUsers); err != nil {
		return nil, err
	}
	warnOfZooKeeper(p)
	p.limitMemory()
	b = &Broker{role: pickRole(ctx, p)}
	b.base, err = b.role.configure(p)
	return b, err
}

// Addresses returns the addresses of the listeners in config order, with the controller listeners last.
func (b *Broker) Addresses() []string { return b.base.listeners.All().Addresses() }

// WebURL returns the local URL of the web UI, or "".
func (b *Broker) WebURL() string { return b.role.adminPort().WebUIURL() }

// Failed returns a channel that is closed when a broker or a controller cannot stay in its cluster. The caller must
// then call [Broker.Stop], which returns the reason. For a single node it is never closed.
func (b *Broker) Failed() <-chan struct{} { return b.base.lifetime.Done() }

// Stop shuts the broker down cleanly: it stops reading requests, completes those in flight, fences the broker, flushes
// and closes the logs, and writes the clean shutdown markers. A client that does not read its responses is disconnected
// after drainTimeout, or when ctx ends. Further calls do nothing.
func (b *Broker) Stop(ctx context.Context) (err error) {
	b.stopping.Do(func() {
		n := b.base
		n.log.Info("stopping")
		start := time.Now()
		if cause := context.Cause(n.lifetime); cause != nil {
			err = fmt.Errorf("%s: %w", n.failure, cause)
		}
		n.ready.Store(false)
		err = errors.Join(err, n.stops.run(ctx, closeWebUI))
		n.log.Info("stopped", "took", time.Since(start).Round(time.Millisecond))
	})
	return err
}
