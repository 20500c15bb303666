package broker

import (
	"context"
	"log/slog"
	"maps"
	"strconv"
	"sync/atomic"
	"time"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/dryrun"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/observe/why"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// process holds the state that a node has before its configs are resolved.
type process struct {
	opts    Options
	started time.Time
	loggers *loggers.Set
	log     *slog.Logger // the root logger
	fds     *budget.Descriptors
	secrets *settings.SecretFiles

	memoryLimit *memlimit.Limit // nil if none is enforced
	rejections  budget.Rejections

	// Set only for [Check].
	dry               *dryrun.Run
	controllerTimeout time.Duration // passed to lifecycle.Controllers
	checkedPeers      []peercheck.Result
	listenerFindings  []*why.Finding // set by a dry run
	recoveryPreview   logdir.RecoveryPreview

	stops shutdownPlan
	ready atomic.Bool // startup has ended and shutdown has not begun

	// lifetime is canceled, with the reason as its cause, when the node cannot stay in its cluster.
	lifetime context.Context
	fail     context.CancelCauseFunc
}

func newProcess(o Options) *process {
	o = o.withDefaults()
	p := &process{opts: o, started: time.Now(), loggers: loggers.New(o.Logger, o.LogLevel)}
	p.log = p.loggers.Logger(loggers.Root)
	p.secrets = &settings.SecretFiles{Log: p.log}
	p.fds = budget.NewDescriptors(vfs.Descriptors(), p.log)
	p.opts.FS = vfs.Patient(o.FS, p.fds.ShouldRetry)
	p.lifetime, p.fail = context.WithCancelCause(context.Background())
	return p
}

// limitMemory adjusts the configs to the memory limit, and starts enforcing the limit.
func (p *process) limitMemory() {
	limit := budget.MemoryLimit(p.opts.Properties, p.opts.FS)
	target := budget.MemoryTarget(p.opts.Properties, p.opts.FS)
	p.opts.Properties = budget.FitMemory(p.opts.Properties, target, p.log)
	if p.opts.Heap == nil {
		return
	}
	if limit != budget.NoLimit {
		p.rejections.Log = p.log
		p.memoryLimit = memlimit.New(memlimit.Options{Bytes: limit, Heap: p.opts.Heap, Clock: time.Now,
			Rejected: p.rejections.Add})
	}
	if target < limit {
		memlimit.SetTarget(p.opts.Heap, target)
	}
	p.opts.Heap.ScaleMinimum(target)
}

// properties returns the static configs with the defaults of their roles. If no node id is configured, it comes from
// the meta.properties of the log directories.
func (p *process) properties() map[string]string {
	props := maps.Clone(p.opts.Properties)
	config.FillDefaults(props)
	if !hasNodeID(props) {
		if id, found := ownership.StoredNodeID(p.opts.FS, config.LogDirs(props)); found {
			props["node.id"] = strconv.Itoa(int(id))
		}
	}
	return props
}

// propertiesWithDefaultID is like properties, but falls back to a default node id. It is only for nodes that may create
// a cluster, because the default id may already be in use in an existing one.
func (p *process) propertiesWithDefaultID() map[string]string {
	props := p.properties()
	if !hasNodeID(props) {
		props["node.id"] = strconv.Itoa(ids.FirstNode)
	}
	return props
}

// applyClusterDefaults applies the defaults for a multi-node cluster, even if only the data on disk shows that the node
// belongs to one.
func (p *process) applyClusterDefaults() {
	if !config.ServesBrokers(p.opts.Properties) {
		p.opts.Properties = maps.Clone(p.opts.Properties)
		p.opts.Properties[config.OpenControllerKey] = "true"
	}
}

func hasNodeID(props map[string]string) bool {
	return props["node.id"] != "" || props["broker.id"] != ""
}

// markReady lets probes and scrapes see the node as ready.
func (p *process) markReady() {
	p.ready.Store(true)
	p.fds.SetServing(true)
	p.stops.call(rejectCommands, func() { p.fds.SetServing(false) })
}
