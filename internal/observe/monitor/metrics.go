package monitor

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

// Options configure [Metrics]. All fields are required.
type Options struct {
	Version string
	// Ready reports whether the start has ended and the stop has not begun.
	Ready  func() bool
	Logger *slog.Logger
}

// Metrics holds the metrics of one node. Each part is added when it starts, while scrapes may already run.
type Metrics struct {
	o   Options
	set *metrics.Set

	apis          [maxKey]*apiMetrics
	requestBytes  *metrics.Counter
	responseBytes *metrics.Counter
	queueSeconds  *metrics.FloatCounter
	panics        *metrics.Counter
	handlers      api.Metrics
	groups        group.Counters

	replicas  atomic.Pointer[replica.Manager]
	startTime atomic.Int64  // ns
	scraping  chan struct{} // a lock that guards node
	node      *Node         // nil during the start and the stop
}

// New returns the metrics of the process and of requests.
func New(o Options) *Metrics {
	m := &Metrics{o: o, set: metrics.NewSet(), scraping: make(chan struct{}, 1)}
	m.handlers = m.watchHandlers()
	m.watchRequests()
	m.watch(map[string]func() int64{
		"tidemark_partitions":           m.partitionCount,
		"tidemark_parked_wakeups_total": m.wakeUps,
		"tidemark_start_milliseconds":   func() int64 { return time.Duration(m.startTime.Load()).Milliseconds() },

		`tidemark_group_rebalances_total{protocol="classic"}`:  m.groups.ClassicRebalances.Load,
		`tidemark_group_rebalances_total{protocol="consumer"}`: m.groups.ConsumerRebalances.Load,
		`tidemark_group_rebalances_total{protocol="share"}`:    m.groups.ShareRebalances.Load,
		`tidemark_group_rebalances_total{protocol="streams"}`:  m.groups.StreamsRebalances.Load,
		"tidemark_group_offset_commits_total":                  m.groups.OffsetCommits.Load,
		"tidemark_group_offset_expirations_total":              m.groups.OffsetExpirations.Load,
		"tidemark_group_offset_deletions_total":                m.groups.OffsetDeletions.Load,
	})
	return m
}

// watch registers metrics whose values are read at each scrape.
func (m *Metrics) watch(all map[string]func() int64) {
	for name, read := range all {
		m.set.NewGauge(name, func() float64 { return float64(read()) })
	}
}

func (m *Metrics) histogram(name string, start, factor float64, buckets int) *metrics.PrometheusHistogram {
	return m.set.NewPrometheusHistogramExt(name, metrics.ExponentialBuckets(start, factor, buckets))
}

// count increments a counter with few label values. It formats the name, so it is too slow to call for every request.
func (m *Metrics) count(name string, labels ...any) {
	m.set.GetOrCreateCounter(fmt.Sprintf(name, labels...)).Inc()
}

// LoadTimer returns the callback through which a coordinator reports a loaded partition.
func (m *Metrics) LoadTimer(coordinator string) func(int32, int, time.Duration) {
	h := m.histogram(fmt.Sprintf("tidemark_coordinator_load_seconds{coordinator=%q}", coordinator), 1e-3, 4, 9)
	return func(_ int32, _ int, took time.Duration) { h.Update(took.Seconds()) }
}

// Server returns what a server counts into.
func (m *Metrics) Server() server.Metrics { return m }

// Handlers returns what the handlers of requests count into.
func (m *Metrics) Handlers() api.Metrics { return m.handlers }

// GroupCounters returns what the group coordinator counts into.
func (m *Metrics) GroupCounters() *group.Counters { return &m.groups }

// SetStartTime notes how long the start took.
func (m *Metrics) SetStartTime(took time.Duration) { m.startTime.Store(int64(took)) }

// WatchNode adds the metrics of single directories, topics, partitions and groups.
func (m *Metrics) WatchNode(n Node) { m.setNode(&n) }

// ForgetNode undoes WatchNode. It waits for a scrape in progress, so the logs may be closed afterwards.
func (m *Metrics) ForgetNode() { m.setNode(nil) }

func (m *Metrics) setNode(node *Node) {
	m.scraping <- struct{}{}
	m.node = node
	<-m.scraping
}

// ContentType is the type of what [Metrics.Scrape] writes.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// Scrape prints all metrics, including those of the process. patience limits how long it waits for the coordinator and
// reads logs. A scrape that is blocked for twice as long is answered without the node's metrics.
func (m *Metrics) Scrape(w io.Writer, patience time.Duration) {
	page, ready, blocked := m.collectNode(patience), 1.0, 0.0
	switch {
	case !m.o.Ready(): // a stop closes the coordinator first, which would look like no groups and no lag
		page, ready = new(Page), 0
	case page == nil:
		page, blocked = new(Page), 1
	}
	var text strings.Builder
	m.set.WritePrometheus(&text)
	metrics.WriteProcessMetrics(&text)
	page.AddText(text.String())
	page.Add("tidemark_build_info", 1, m.o.Version)
	page.Add("tidemark_ready", ready)
	page.Add("tidemark_scrape_blocked", blocked)
	_, _ = w.Write(page.Text())
}

// collectNode returns nil if it runs out of time. A disk that hangs keeps the locks of its logs, and the operator
// needs the other metrics all the more then. At most one goroutine stays blocked.
func (m *Metrics) collectNode(patience time.Duration) *Page {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	late := time.After(2 * patience)
	select {
	case m.scraping <- struct{}{}:
	case <-late:
		return nil
	}
	collected := make(chan *Page, 1)
	go func() {
		page := new(Page)
		defer func() {
			if failure := recover(); failure != nil { // as in the HTTP server, a bug here must not end the broker
				m.o.Logger.Error("a scrape panicked", "panic", failure, "stack", string(debug.Stack()))
				m.panics.Inc()
				page = nil
			}
			<-m.scraping
			collected <- page
		}()
		if m.node != nil {
			m.node.collect(ctx, page)
		}
	}()
	select {
	case page := <-collected:
		return page
	case <-late:
		return nil
	}
}
