package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/observe/admin"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Options configure a broker. Properties is required.
type Options struct {
	// Properties are the node's static configs, as in a server.properties file. config.FillStandalone adds the missing
	// keys that a single node needs.
	Properties map[string]string
	Logger     *slog.Logger // nil: silent
	// LogLevel is the initial level of all loggers; nil means the level of Logger. An operator can change the levels at
	// run time, but not to below that of Logger.
	LogLevel slog.Leveler
	FS       vfs.FS // nil: the operating system's
	// Version is the version of the program.
	Version string
	// ReadOnly lists paths to serve without changing anything on disk: log directories, other directories that contain
	// partition folders, or single folders. If it is set, log.dirs is ignored.
	ReadOnly []string
	// SystemProperties are the -D options of KAFKA_OPTS, which may name the JAAS file.
	SystemProperties map[string]string
	// LostGuards are the protections requested by settings that config.ListenOn has removed from Properties.
	LostGuards []config.Guard
	// AcceptStrays lets a controller, or the first start after another program, rename folders that the metadata does
	// not know to *-stray.
	AcceptStrays bool
	// AcceptLostLogs recreates partitions as empty if their log directory is not online at the start.
	AcceptLostLogs bool
	// ClusterID is the cluster id for new log directories; if it is empty, a random one is chosen. Log directories
	// that already have an id keep it.
	ClusterID string
	// FirstUsers holds the passwords of the SCRAM users of a new cluster, by name.
	FirstUsers map[string]string
	// Intercept, if set, wraps the handler of all requests. image returns the current metadata.
	Intercept func(next protocol.Handler, image func() *metadata.Image) protocol.Handler
}

// Broker is a running broker.
type Broker struct {
	opts      Options
	loggers   *loggers.Set
	log       *slog.Logger // the root logger
	started   time.Time
	node      atomic.Pointer[config.Node]
	static    *config.Node
	scheduler *scheduler.Scheduler
	files     *filecache.Cache
	pages     *index.Cache
	fds       *budget.Descriptors
	logs      commitlog.Metrics
	owned     *ownership.Dirs
	dirs      *logdir.Set     // owned.Logs()
	member    *member         // nil unless the node is a broker of a cluster
	control   *control        // nil unless other brokers can join this node
	preview   *quorum.Replay  // from previewMetadata until openMetadata
	expected  *metadata.Image // the result of the preview, until identify
	quorum    cluster
	door      *door            // passes the commands of clients to quorum
	found     *foundPartitions // with Options.ReadOnly
	replicas  *replica.Manager
	assigning sync.Mutex      // keeps a move from overtaking assignDirectories
	followed  *metadata.Image // the last image that followRegistration saw

	producerIDs  *coordinator.ProducerIDs
	markers      *coordinator.LocalMarkers
	transactions *coordinator.Transactions
	groups       *coordinator.Groups
	shares       *coordinator.Shares
	shareStore   *coordinator.ShareStore
	shareFetches *sharefetch.Manager
	// groupSettings caches the result of groupConfig.
	groupSettings atomic.Pointer[groupSettings]
	// flushWarned holds the topics that warnOfFlushMs has logged; "" stands for the broker's own config.
	flushWarned map[string]bool
	// exposed holds the paths that warnIfExposed has logged.
	exposed sync.Map

	audit      *auth.Audit
	authorizer *auth.Authorizer
	api        *api.API
	quotas     *quota.Manager
	server     *server.Server
	metrics    *monitor.Metrics
	admin      *admin.Port
	listeners  *listeners.Set
	limiting   sync.Mutex // serializes limitConnections
	serving    sync.WaitGroup

	decompression *budget.Decompression

	ready    atomic.Bool
	epoch    int64 // broker epoch of this start; -1 until registered
	stopping sync.Once
}

// Start starts a broker and returns once it serves clients. Stop it with [Broker.Stop].
//
// If another process holds a log directory, the error wraps vfs.ErrLocked. Other errors are a *config.Error, a
// *ownership.RefusedError, or come from the disk or the network.
func Start(ctx context.Context, o Options) (*Broker, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	levels := loggers.New(o.Logger, o.LogLevel)
	b := &Broker{opts: o, loggers: levels, log: levels.Logger(loggers.Root), started: time.Now(), epoch: -1}
	b.fds = budget.NewDescriptors(vfs.Descriptors(), b.log)
	b.opts.FS = vfs.Patient(o.FS, b.fds.Again)
	err := runSteps(ctx, b.resolveProviders)
	if err == nil {
		err = runSteps(ctx, b.steps()...)
	}
	if err != nil {
		return nil, errors.Join(err, b.abort())
	}
	b.metrics.SetStartTime(time.Since(b.started))
	if !b.readOnly() {
		b.probeDirectories()
	}
	if b.controllerOnly() {
		b.fds.SetServing(true)
		b.ready.Store(true)
		b.log.Info("ready", "listeners", b.Addresses(), "node", b.config().NodeID, "cluster", b.clusterID())
		return b, nil
	}
	b.showPartitions()
	b.ready.Store(true)
	b.fds.SetServing(true)
	b.fds.Watch(b.scheduler, func() int { return len(b.replicas.Partitions()) })
	b.freeStartGarbage()
	b.reconfigure() // configs may have changed since the listeners were opened
	if len(b.dirs.Directories()) > 1 && !b.readOnly() {
		b.scheduler.Soon(b.announceOnline) // a log directory may have come back during registration
	}
	b.log.Info("ready", "listeners", b.Addresses(), "node", b.config().NodeID, "cluster", b.clusterID(),
		"partitions", len(b.replicas.Partitions()), "took", time.Since(b.started).Round(time.Millisecond))
	return b, nil
}

func runSteps(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// steps returns the steps of a start, in order. preflight.go explains that order.
func (b *Broker) steps() []func(context.Context) error {
	if b.readOnly() {
		return []func(context.Context) error{b.findPartitions, b.configure, b.makeAuthorizer, b.checkFound,
			b.openReadOnly, b.followACLs, b.secureListeners, b.startAdmin, b.loadReadOnly, b.listen, b.freeze,
			b.makeCoordinators, b.makeReplicas, b.leadReadOnly, b.serve}
	}
	if config.ControllerOnly(b.opts.Properties) {
		return []func(context.Context) error{b.startControllerOnly}
	}
	if config.BrokerOnly(b.opts.Properties) || config.ServesBrokers(b.opts.Properties) {
		return []func(context.Context) error{b.join}
	}
	return []func(context.Context) error{b.configure, b.checkSoleVoter, b.makeAuthorizer, b.openDirectories,
		b.checkOwnership, b.checkNotJoining, b.preflight, b.startAdmin, b.checkPorts,
		b.identify, b.openMetadata, b.followACLs, b.makeCoordinators, b.makeReplicas,
		b.loadPartitions, b.listen, b.addFirstUsers, b.register, b.serve, b.watchTokens}
}

func (b *Broker) config() *config.Broker { return b.node.Load().Broker() }

// configure resolves the configs and creates the scheduler, caches and metrics that all parts share.
func (b *Broker) configure(context.Context) error {
	props, err := b.fillProperties()
	if err != nil {
		return err
	}
	budget.FitMemory(props, b.opts.FS, b.log)
	node, err := config.NewNode(props)
	if err != nil {
		return err
	}
	node = node.WithHost(config.Host{System: provider.Local(), Check: func(next *config.Node, keys []string) error {
		return b.listeners.CheckChange(next, keys)
	}})
	b.static = node
	b.node.Store(node)
	b.warnOfConfigs()
	if err := b.checkGuards(append(slices.Clone(b.opts.LostGuards), node.Guards()...)); err != nil {
		return err
	}
	if err := b.checkListeners(node); err != nil {
		return err
	}
	c := node.Broker()
	b.scheduler = scheduler.New(schedulerThreads)
	b.audit = auth.NewAudit(b.loggers.Logger(loggers.Audit).With("logger", loggers.Audit), b.scheduler.After)
	b.files = b.fds.OpenFiles(b.opts.FS, int(c.OpenFiles))
	b.pages = index.NewCache(budget.PageBytes(c))
	b.decompression = budget.NewDecompression(c)
	b.makeMetrics()
	b.makeQuotas()
	b.makeListeners()
	return nil
}

// schedulerThreads limits how many background tasks run at once. It is Kafka's default for background.threads.
const schedulerThreads = 10

// abort releases everything that a failed start has acquired.
func (b *Broker) abort() error {
	var err error
	if b.owned != nil {
		err = b.owned.Withdraw()
	}
	return errors.Join(err, b.stop(context.Background(), false))
}

// Stop shuts the broker down cleanly: it stops reading requests, answers those in flight, fences the broker, flushes
// and closes the logs, and writes the clean markers. A client that does not read its responses is disconnected after
// answerGrace, or when ctx ends. Further calls do nothing.
func (b *Broker) Stop(ctx context.Context) (err error) {
	b.stopping.Do(func() {
		b.log.Info("stopping")
		start := time.Now()
		if b.member != nil && b.member.life.Err() != nil {
			err = fmt.Errorf("the broker had to leave the cluster: %w", context.Cause(b.member.life))
		} else if b.control != nil && b.control.life.Err() != nil {
			err = fmt.Errorf("the controller had to stop: %w", context.Cause(b.control.life))
		}
		err = errors.Join(err, b.stop(ctx, true))
		b.log.Info("stopped", "took", time.Since(start).Round(time.Millisecond))
	})
	return err
}

// largeStart is the number of partitions from which the garbage of a start is worth an extra collection.
const largeStart = 2000

// freeStartGarbage returns the garbage of a large start to the system. It is about as large as the live heap, and the
// runtime would keep that much in reserve even while the broker is idle.
func (b *Broker) freeStartGarbage() {
	if len(b.dirs.Partitions()) >= largeStart {
		b.scheduler.Soon(debug.FreeOSMemory)
	}
}
