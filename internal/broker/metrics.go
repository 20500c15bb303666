package broker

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

	"tidemark/internal/coordinators/group"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/serve/api"
)

// brokerMetrics holds the metrics that the admin port serves. It implements server.Metrics. Each metric needs a line in
// internal/observe/monitor/catalog.txt.
type brokerMetrics struct {
	set     *metrics.Set
	version string
	log     *slog.Logger

	apis          [maxKey]*apiMetrics
	requestBytes  *metrics.Counter
	responseBytes *metrics.Counter
	queueSeconds  *metrics.FloatCounter
	panics        *metrics.Counter
	handlers      api.Metrics
	groups        group.Counters

	ready    *atomic.Bool
	patience atomic.Int64  // scrapeTime, unless a test has changed it
	scraping chan struct{} // a lock that guards node
	node     *monitor.Node // nil during the start and the stop
}

func newMetrics(b *Broker) *brokerMetrics {
	m := &brokerMetrics{set: metrics.NewSet(), version: b.opts.Version, log: b.log, ready: &b.ready,
		scraping: make(chan struct{}, 1)}
	m.patience.Store(int64(scrapeTime))
	m.handlers = m.watchHandlers()
	m.watchRequests()
	m.watchStorage(b)
	m.watch(map[string]func() int64{
		`tidemark_temporary_memory_bytes_total{use="decompression"}`: b.decompression.Taken,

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
func (m *brokerMetrics) watch(all map[string]func() int64) {
	for name, read := range all {
		m.set.NewGauge(name, func() float64 { return float64(read()) })
	}
}

func (m *brokerMetrics) histogram(name string, start, factor float64, buckets int) *metrics.PrometheusHistogram {
	return m.set.NewPrometheusHistogramExt(name, metrics.ExponentialBuckets(start, factor, buckets))
}

// count increments a counter with few label values. It formats the name, so it is too slow to call for every request.
func (m *brokerMetrics) count(name string, labels ...any) {
	m.set.GetOrCreateCounter(fmt.Sprintf(name, labels...)).Inc()
}

// watchLoads returns the callback through which a coordinator reports a loaded partition.
func (m *brokerMetrics) watchLoads(coordinator string) func(int32, int, time.Duration) {
	h := m.histogram(fmt.Sprintf("tidemark_coordinator_load_seconds{coordinator=%q}", coordinator), 1e-3, 4, 9)
	return func(_ int32, _ int, took time.Duration) { h.Update(took.Seconds()) }
}

// watchNode sets the source of the metrics of partitions and groups. It waits for a scrape in progress, so the logs may
// be closed after a call with nil.
func (m *brokerMetrics) watchNode(node *monitor.Node) {
	m.scraping <- struct{}{}
	m.node = node
	<-m.scraping
}

func (b *Broker) monitorNode() *monitor.Node {
	return &monitor.Node{Dirs: b.dirs, Replicas: b.replicas, Groups: b.groups, Memory: b.decompression,
		Clock: time.Now, MaxTxnTimeout: b.config().Transactions.MaxTimeout,
		ID: b.config().NodeID, Member: b.member != nil && !b.standby()}
}

// scrapeTime limits how long a scrape waits for the coordinator and reads logs. A scrape that is blocked for twice as
// long is answered without the node's metrics. Prometheus gives up after 10 s.
const scrapeTime = 3 * time.Second

// write prints all metrics, including those of the process.
func (m *brokerMetrics) write(w io.Writer) {
	page, ready, blocked := m.collectNode(), 1.0, 0.0
	switch {
	case !m.ready.Load(): // a stop closes the coordinator first, which would look like no groups and no lag
		page, ready = new(monitor.Page), 0
	case page == nil:
		page, blocked = new(monitor.Page), 1
	}
	var text strings.Builder
	m.set.WritePrometheus(&text)
	metrics.WriteProcessMetrics(&text)
	page.AddText(text.String())
	page.Add("tidemark_build_info", 1, m.version)
	page.Add("tidemark_ready", ready)
	page.Add("tidemark_scrape_blocked", blocked)
	_, _ = w.Write(page.Text())
}

// collectNode returns nil if it runs out of time. A disk that hangs keeps the locks of its logs, and the operator
// needs the other metrics all the more then. At most one goroutine stays blocked.
func (m *brokerMetrics) collectNode() *monitor.Page {
	patience := time.Duration(m.patience.Load())
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	late := time.After(2 * patience)
	select {
	case m.scraping <- struct{}{}:
	case <-late:
		return nil
	}
	collected := make(chan *monitor.Page, 1)
	go func() {
		page := new(monitor.Page)
		defer func() {
			if failure := recover(); failure != nil { // as in the HTTP server, a bug here must not end the broker
				m.log.Error("a scrape panicked", "panic", failure, "stack", string(debug.Stack()))
				m.panics.Inc()
				page = nil
			}
			<-m.scraping
			collected <- page
		}()
		if m.node != nil {
			m.node.Collect(ctx, page)
		}
	}()
	select {
	case page := <-collected:
		return page
	case <-late:
		return nil
	}
}
