package monitor

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

var (
	buildInfo = ofBroker.gauge("tidemark_build_info",
		"Always 1; the label holds the version.", "version")
	brokerRole = ofBroker.gauge("tidemark_broker_role",
		"1 on a broker, and 0 on a dedicated controller.")
	startTime = ofBroker.gauge("tidemark_start_milliseconds",
		"Duration of startup.")
)

// Options configure [Metrics]. All fields are required.
type Options struct {
	Version string
	Broker  bool // false on a dedicated controller
	// Ready reports whether startup has finished and shutdown has not begun.
	Ready func() bool
	// MaxSeries returns the current limit on the series of a scrape.
	MaxSeries func() int
	Verdict   *health.Verdict
	Logger    *slog.Logger
}

// Metrics holds the metrics of one node. Each component is added when it starts, while scrapes may already be running.
// A Watch method is called at most once per component.
type Metrics struct {
	o        Options
	registry *prometheus.Registry // not the global registry, because several nodes may run in one process

	server   serverMetrics
	handlers api.Metrics
	security securityMetrics
	groups   group.Counters
	loads    *prometheus.HistogramVec

	startTook  atomic.Int64 // ns
	standalone atomic.Bool
	replicas   atomic.Pointer[replica.Manager]

	omitted atomic.Value // the details that the last scrape omitted, as a string

	scraping await.Mutex // guards node
	node     *Node       // nil during startup and shutdown
}

// New returns the metrics that every node has, regardless of its roles.
func New(o Options) *Metrics {
	r := prometheus.NewRegistry()
	m := &Metrics{o: o, registry: r,
		server:   serverMetrics{newConnectionMetrics(r), newRequestMetrics(r)},
		handlers: newHandlerMetrics(r), security: newSecurityMetrics(r), loads: coordinatorLoads.newHistograms(r)}
	registerProcess(r)
	m.watch(m.readGroupCounters)
	m.watch(m.readReplicas)
	m.watch(m.readHealth)
	m.watch(func(s *samples) {
		s.add(buildInfo, 1, o.Version)
		s.add(brokerRole, oneIf(o.Broker))
		s.addInt(startTime, time.Duration(m.startTook.Load()).Milliseconds())
	})
	return m
}

// watch registers a function to call at each scrape. Calls may overlap and have no timeout, so they must not wait for a
// disk.
func (m *Metrics) watch(read collectorFunc) { m.registry.MustRegister(read) }

// SetStartTime records how long startup took.
func (m *Metrics) SetStartTime(took time.Duration) { m.startTook.Store(int64(took)) }

type serverMetrics struct {
	*connectionMetrics
	*requestMetrics
}

// Server returns the metrics that the network server updates.
func (m *Metrics) Server() server.Metrics { return &m.server }

// Handlers returns the metrics that request handlers update.
func (m *Metrics) Handlers() api.Metrics { return m.handlers }
