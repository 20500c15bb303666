package broker

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"tidemark/internal/api"
	"tidemark/internal/group"
	"tidemark/internal/monitor"
)

// brokerMetrics holds the metrics that the admin port serves. It implements server.Metrics. Each metric needs a line in
// internal/monitor/catalog.txt.
type brokerMetrics struct {
	set     *metrics.Set
	version string

	apis          [maxKey]*apiMetrics
	requestBytes  *metrics.Counter
	responseBytes *metrics.Counter
	queueSeconds  *metrics.FloatCounter
	panics        *metrics.Counter
	handlers      api.Metrics
	groups        group.Counters

	scraping sync.Mutex    // guards node
	node     *monitor.Node // nil during the start and the stop
}

func newMetrics(b *Broker) *brokerMetrics {
	m := &brokerMetrics{set: metrics.NewSet(), version: b.opts.Version}
	m.handlers = m.watchHandlers()
	m.watchRequests()
	m.watchStorage(b)
	m.watch(map[string]func() int64{
		`tidemark_temporary_memory_bytes_total{use="decompression"}`: b.decompression.taken.Load,

		`tidemark_group_rebalances_total{protocol="classic"}`:  m.groups.ClassicRebalances.Load,
		`tidemark_group_rebalances_total{protocol="consumer"}`: m.groups.ConsumerRebalances.Load,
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
	m.scraping.Lock()
	defer m.scraping.Unlock()
	m.node = node
}

func (b *Broker) monitorNode() *monitor.Node {
	return &monitor.Node{Dirs: b.dirs, Replicas: b.replicas, Groups: b.groups, Memory: b.decompression,
		Clock: time.Now, MaxTxnTimeout: b.config().Transactions.MaxTimeout,
		ID: b.config().NodeID, Member: b.member != nil && !b.standby()}
}

// scrapeTime limits how long a scrape waits for the coordinator and reads logs. Prometheus gives up after 10 s.
const scrapeTime = 3 * time.Second

// write prints all metrics, including those of the process.
func (m *brokerMetrics) write(w io.Writer) {
	var text strings.Builder
	m.set.WritePrometheus(&text)
	metrics.WriteProcessMetrics(&text)
	var page monitor.Page
	page.AddText(text.String())
	page.Add("tidemark_build_info", 1, m.version)
	m.collectNode(&page)
	_, _ = w.Write(page.Text())
}

func (m *brokerMetrics) collectNode(page *monitor.Page) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTime)
	defer cancel()
	m.scraping.Lock()
	defer m.scraping.Unlock()
	if m.node == nil {
		page.Add("tidemark_ready", 0)
		return
	}
	page.Add("tidemark_ready", 1)
	m.node.Collect(ctx, page)
}
