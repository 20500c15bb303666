package broker

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"tidemark/internal/base/locks"
	"tidemark/internal/broker/access"
	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/serve/server"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
)

// baseOptions are the role-specific inputs of a baseNode.
type baseOptions struct {
	properties map[string]string
	// servesClients requires a client listener.
	servesClients bool
	// usesTiers opens remote storage, if it is configured.
	usesTiers bool
	// opensController and decidesChanges are passed to access.ProtectionChecker.
	opensController, decidesChanges bool
	// rejectsWrites makes the authorizer reject every change.
	rejectsWrites bool
	// users and secret are passed to listeners.Options.
	users  func() *metadata.Image
	secret func() []byte
	// failure is the prefix of the node's fatal error.
	failure string
	// single means that the node is a whole cluster.
	single bool
}

// deployment returns nil for a read-only node, which stores nothing.
func (o baseOptions) deployment(p *process) *config.Deployment {
	if len(p.opts.ReadOnly) > 0 {
		return nil
	}
	return &config.Deployment{Single: o.single, ForTests: p.opts.TestDefaults}
}

// baseNode holds the components that every node has. Its fields are immutable after newBaseNode returns.
type baseNode struct {
	*process
	failure string

	settings  *settings.Live
	guards    access.ProtectionChecker
	acls      access.ACLs
	audit     *auth.Audit
	quotas    *quota.Manager
	listeners *listeners.Set
	scheduler *scheduler.Scheduler
	metrics   *monitor.Metrics
	mux       *noderpc.Mux
	verdict   health.Verdict
	tiers     *tiers.Storage // nil without tiered storage

	files         *filecache.Cache
	pages         *index.Cache
	decompression *budget.Pool
	storedBatches *budget.Pool
	logMetrics    commitlog.Metrics

	metadataRepairs atomic.Int64

	revoker          revoker
	controllerServer *server.Server // set by serveQuorum
	limiting         locks.Mutex    // serializes setLimits
}

// schedulerThreads limits how many background tasks run at once. It is Kafka's default for background.threads.
const schedulerThreads = 10

func newBaseNode(p *process, o baseOptions) (*baseNode, error) {
	b := &baseNode{process: p, failure: o.failure}
	static, err := config.NewDeployedNode(o.properties, o.deployment(p))
	if err != nil {
		return nil, err
	}
	system := provider.LocalSystem()
	static = static.WithHost(config.Host{System: system, Check: func(next *config.Node, keys []string) error {
		return b.listeners.CheckChange(next, keys)
	}})
	b.settings = settings.New(static, p.log)
	settings.WarnOfIneffective(p.log, static)
	settings.WarnOfSocketBuffers(p.log, static.Broker())
	b.guards = access.ProtectionChecker{Static: static, Log: p.log, DecidesChanges: o.decidesChanges,
		OpensController: o.opensController, NeedsClients: o.servesClients}
	if err := b.guards.CheckStatic(p.opts.LostGuards); err != nil {
		return nil, err
	}

	c := static.Broker()
	b.mux = noderpc.NewMux(c.NodeID)
	b.scheduler = scheduler.New(schedulerThreads)
	p.stops.call(stopTasks, b.scheduler.Stop)
	b.audit = auth.NewAudit(b.auditLogger(), b.scheduler.After)
	p.stops.call(closeListeners, b.audit.Flush)
	b.files = p.fds.OpenFiles(p.opts.FS, int(c.OpenFiles))
	b.pages = index.NewCache(budget.IndexCacheBytes(c))
	b.decompression = budget.NewDecompression(c)
	b.storedBatches = budget.NewStoredBatches(c)
	b.quotas = quota.NewManager(quota.Options{Clock: time.Now,
		Windows:         quota.Windows{Num: int(c.QuotaWindows), Size: c.QuotaWindow},
		MutationWindows: quota.Windows{Num: int(c.ControllerQuotaWindows), Size: c.ControllerQuotaWindow}})

	b.metrics = monitor.New(monitor.Options{Version: p.opts.Version, Ready: p.ready.Load, Verdict: &b.verdict,
		Broker: o.servesClients, Logger: p.log,
		MaxSeries: func() int { return budget.MaxSeries(b.settings.Node(), p.memoryLimit.Bytes()) }})
	b.metrics.WatchLogs(&b.logMetrics)
	b.metrics.WatchMetadataRepairs(b.metadataRepairs.Load)
	b.metrics.WatchCaches(b.files, b.pages)
	b.metrics.WatchDecompression(b.decompression.AcquiredBytes)
	b.metrics.WatchMemoryLimit(p.memoryLimit, p.rejections.Count)
	b.metrics.WatchQuotas(b.quotas)

	b.listeners = listeners.New(listeners.Options{Static: static, Config: b.settings.Node, Network: p.opts.Network,
		SystemProperties: p.opts.SystemProperties, SingleNode: o.single, Users: o.users, Secret: o.secret,
		Scheduler: b.scheduler, Log: p.log, Audit: b.audit, Metrics: b.metrics, WarnIfExposed: p.secrets.WarnIfExposed})
	p.stops.add(closeListeners, func(context.Context) error { return b.listeners.All().Close() })
	if b.acls, err = b.newACLs(o.rejectsWrites); err != nil || !o.usesTiers {
		return b, err
	}
	return b, b.openTiers()
}

func (b *baseNode) openTiers() (err error) {
	b.tiers, err = tiers.Open(b.opts.FS, b.opts.Network, b.settings, budget.UploadBytes(b.memoryLimit.Bytes()),
		b.loggers.Logger(loggers.Tier))
	if err == nil {
		b.stops.call(completePending, b.tiers.Close)
	}
	return err
}

// newACLs creates the authorizer. It gets its ACLs once the metadata is open.
func (b *baseNode) newACLs(rejectsWrites bool) (access.ACLs, error) {
	s, err := b.settings.Static().Authorizer()
	if err != nil {
		return access.ACLs{}, err
	}
	authorizer := auth.NewAuthorizer(auth.Options{Settings: s, ReadOnly: rejectsWrites, Audit: b.audit,
		Denied: b.metrics.CountDenial})
	if s != nil {
		b.metrics.WatchACLs(authorizer)
	} else {
		access.WarnOfAuthorizerKeys(b.log, b.settings.Static())
	}
	return access.ACLs{Authorizer: authorizer, Settings: s, Log: b.log}, nil
}

func (b *baseNode) config() *config.Broker { return b.settings.Broker() }

func (b *baseNode) auditLogger() *slog.Logger {
	return b.loggers.Logger(loggers.Audit).With("logger", loggers.Audit)
}

// secureListeners reads the certificates and the SASL settings of the effective configs. A controller
// starts in spite of mistakes in stored configs, because deleting them needs a quorum.
func (b *baseNode) secureListeners() error {
	settings.WarnOfMisdirected(b.log, b.settings.Node())
	if err := b.listeners.LoadSecurity(); err != nil || b.guards.OpensController && b.dry == nil {
		return err
	}
	return b.listeners.CheckStored()
}

// listen opens the sockets for clients. Nothing is accepted yet.
func (b *baseNode) listen(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := b.listeners.OpenClients(ctx); err != nil {
		return err
	}
	b.listeners.WarnOfExposure()
	return nil
}
