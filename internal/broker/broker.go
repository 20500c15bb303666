package broker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/api"
	"tidemark/internal/commitlog"
	"tidemark/internal/config"
	"tidemark/internal/coordinator"
	"tidemark/internal/index"
	"tidemark/internal/logdir"
	"tidemark/internal/replica"
	"tidemark/internal/server"
	"tidemark/vfs"
)

// Options say what broker to start. Properties are required.
type Options struct {
	// Properties are the node's static configs, as in a server.properties file. What a node that stands alone
	// needs and Properties lack is filled in (config.FillStandalone).
	Properties map[string]string
	Logger     *slog.Logger // nil: silent
	// LogLevel is the level of all loggers at the start, which can be changed while the broker runs as far down as
	// Logger's own; nil: Logger's own.
	LogLevel slog.Leveler
	FS       vfs.FS // nil: the operating system's
	// Version is told on the admin port.
	Version string
	// ReadOnly are log directories, folders of partitions' folders, or partitions' folders to serve without changing
	// anything on disk, metadata and log.dirs left alone. nil: log.dirs are led, as brokers do.
	ReadOnly []string
	// LostGuards are those that settings asked for which Properties have no more: see config.ListenOn.
	LostGuards []config.Guard
	// AcceptStrays allows folders that the metadata does not know to be renamed -stray in the first start on a
	// directory that another program has led.
	AcceptStrays bool
	// AcceptLostLogs makes partitions again, empty, whose log directory is not online at the start.
	AcceptLostLogs bool
}

// Broker is a running broker.
type Broker struct {
	opts      Options
	loggers   *loggers
	log       *slog.Logger // the root logger
	started   time.Time
	node      atomic.Pointer[config.Node]
	static    *config.Node
	scheduler *scheduler
	files     *index.FileCache
	pages     *index.Cache
	fds       *descriptors
	logs      commitlog.Metrics
	dirs      *logdir.Set
	lost      []*lostDirectory // at the start
	quorum    cluster
	door      *door            // to quorum, for clients
	found     *foundPartitions // with Options.ReadOnly
	replicas  *replica.Manager

	producerIDs  *coordinator.ProducerIDs
	markers      *coordinator.LocalMarkers
	transactions *coordinator.Transactions
	groups       *coordinator.Groups
	// groupSettings are those of the configs that were in force when they were asked for last.
	groupSettings atomic.Pointer[groupSettings]
	// flushWarned has the topics that warnOfFlushMs has named, and "" for the broker's own config.
	flushWarned map[string]bool

	api       *api.API
	server    *server.Server
	metrics   *brokerMetrics
	admin     *admin
	listeners []boundListener
	opened    []config.Listener // the config by which they were opened
	limiting  sync.Mutex        // held while limits of connections are put in force
	serving   sync.WaitGroup

	decompression *decompression

	ready     atomic.Bool
	startTook atomic.Int64 // ns
	epoch     int64        // of this start's registration; -1 before
	stopping  sync.Once
}

// Start starts a broker and returns when it serves. Stop it with [Broker.Stop].
//
// Errors: one that wraps vfs.ErrLocked when another process has a log directory; a *config.Error; those of the
// disk and of the network.
func Start(ctx context.Context, o Options) (*Broker, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	levels := newLoggers(o.Logger, o.LogLevel)
	b := &Broker{opts: o, loggers: levels, log: levels.logger(rootLogger), started: time.Now(), epoch: -1}
	b.fds = &descriptors{limit: vfs.Descriptors(), log: b.log}
	b.opts.FS = vfs.Patient(o.FS, b.fds.again)
	for _, step := range b.steps() {
		err := ctx.Err()
		if err == nil {
			err = step(ctx)
		}
		if err != nil {
			return nil, errors.Join(err, b.abort())
		}
	}
	b.startTook.Store(int64(time.Since(b.started)))
	b.ready.Store(true)
	b.fds.serving.Store(true)
	b.watchDescriptors()
	b.reconfigure() // for changes since the listeners were opened
	if len(b.dirs.Directories()) > 1 && !b.readOnly() {
		b.scheduler.Soon(b.tellOnline) // of one that came back while the broker was registered
	}
	b.log.Info("ready", "listeners", b.Addresses(), "node", b.config().NodeID, "cluster", b.clusterID(),
		"partitions", len(b.replicas.Partitions()), "took", time.Since(b.started).Round(time.Millisecond))
	return b, nil
}

// steps are what a start does, in order.
func (b *Broker) steps() []func(context.Context) error {
	if b.readOnly() {
		return []func(context.Context) error{b.findPartitions, b.configure, b.checkFound, b.openReadOnly, b.startAdmin,
			b.loadReadOnly, b.listen, b.freeze, b.makeCoordinators, b.makeReplicas, b.leadReadOnly, b.serve}
	}
	return []func(context.Context) error{b.configure, b.openDirectories, b.prove, b.identify, b.openMetadata,
		b.warnOfUsers, b.makeCoordinators, b.makeReplicas, b.startAdmin, b.loadPartitions, b.listen, b.register, b.serve}
}

func (b *Broker) config() *config.Broker { return b.node.Load().Broker() }

// configure resolves the configs and makes what every part shares.
func (b *Broker) configure(context.Context) error {
	props, err := b.fillProperties()
	if err != nil {
		return err
	}
	node, err := config.NewNode(props)
	if err != nil {
		return err
	}
	b.static = node
	b.node.Store(node)
	b.warnOfConfigs()
	if err := b.checkGuards(append(slices.Clone(b.opts.LostGuards), node.Guards()...)); err != nil {
		return err
	}
	if err := checkListeners(node); err != nil {
		return err
	}
	c := node.Broker()
	b.scheduler = newScheduler(schedulerThreads)
	b.files = b.fds.open(b.opts.FS, int(c.OpenFiles))
	b.pages = index.NewCache(c.MemoryBytes / pageShare)
	b.decompression = newDecompression(c)
	b.metrics = newMetrics(b)
	return nil
}

// schedulerThreads is how many background tasks run at once (Kafka: background.threads, 10).
const schedulerThreads = 10

// abort takes down what a failed start had put up.
func (b *Broker) abort() error {
	return b.stop(context.Background(), false)
}

// Stop stops the broker in good order: no new requests, those in flight are answered, the broker is fenced, logs
// are flushed and closed, the clean markers are written. Clients that do not take their answers are cut off soon, or
// when ctx ends. Further calls do nothing.
func (b *Broker) Stop(ctx context.Context) (err error) {
	b.stopping.Do(func() {
		b.log.Info("stopping")
		start := time.Now()
		err = b.stop(ctx, true)
		b.log.Info("stopped", "took", time.Since(start).Round(time.Millisecond))
	})
	return err
}
