package monitor

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

var (
	nodeReady = ofBroker.gauge("tidemark_ready",
		"1 from the end of startup until shutdown begins. Kafka: BrokerState.")
	scrapeBlocked = ofBroker.gauge("tidemark_scrape_blocked",
		"1 if this scrape gave up on the metrics of directories, topics and groups, usually because a disk "+
			"hangs.")
	omittedSeries = ofBroker.gauge("tidemark_metrics_omitted_series",
		"Series that were omitted to keep this scrape within its limit.", "detail")
)

// maxSeries limits the series of a scrape.
const maxSeries = 10_000

// Scrape writes all metrics as [ContentType]. timeout limits how long it waits for the coordinator and reads logs. A
// scrape that is blocked for twice as long, or finds a disk stalled, omits the metrics of the [Node].
func (m *Metrics) Scrape(w io.Writer, timeout time.Duration) {
	node, blocked := m.readNode(timeout)
	ready := m.o.Ready()
	if !ready { // shutdown closes the coordinator first, which would look like no groups and no lag
		node, blocked = new(nodeSamples), false
	}
	node.totals.add(nodeReady, oneIf(ready))
	node.totals.add(scrapeBlocked, oneIf(blocked))

	families := m.gather(m.registry)
	shown := prometheus.NewRegistry()
	shown.MustRegister(node.fit(maxSeries - countSeries(families))...)
	writeText(w, append(families, m.gather(shown)...))
}

// gather logs errors instead of failing. The registry drops only the affected series, such as a duplicate or the
// remaining output of a collector that panicked.
func (m *Metrics) gather(r *prometheus.Registry) []*dto.MetricFamily {
	families, err := r.Gather()
	if err != nil { // truncate the error, which has a line per series and includes client-chosen group names
		m.o.Logger.Warn("a scrape omitted some series", "error", fmt.Sprintf("%.4000v", err))
	}
	return families
}

// readNode collects the [Node] metrics, but gives up after a timeout. A hung disk keeps log locks held, and that is
// when the operator most needs the other metrics. At most one goroutine stays blocked.
func (m *Metrics) readNode(timeout time.Duration) (_ *nodeSamples, blocked bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	waiting, stopWaiting := context.WithTimeout(context.Background(), 2*timeout)
	defer stopWaiting()
	waiting, release := m.o.Verdict.UntilStalled(waiting)
	defer release()
	if waiting.Err() != nil || m.scraping.LockContext(waiting) != nil {
		return new(nodeSamples), true
	}
	read := make(chan *nodeSamples, 1)
	go func() {
		s := m.readNodeLocked(ctx)
		m.scraping.Unlock()
		read <- s
	}()
	select {
	case s := <-read:
		if s != nil {
			return s, false
		}
	case <-waiting.Done():
	}
	return new(nodeSamples), true
}

// readNodeLocked returns nil after a panic. As in the HTTP server, a bug here must not crash the broker.
func (m *Metrics) readNodeLocked(ctx context.Context) *nodeSamples {
	defer func() {
		if failure := recover(); failure != nil {
			m.o.Logger.Error("a scrape panicked", "panic", failure, "stack", string(debug.Stack()))
			m.server.panics.Inc()
		}
	}()
	s := new(nodeSamples)
	if m.node != nil {
		m.node.read(ctx, s)
	}
	return s
}

// nodeSamples holds what one scrape has read from a [Node].
type nodeSamples struct {
	totals  samples // always shown
	details []*seriesSet
}

// seriesSet is a set of series whose number grows with the data, such as those of all partitions.
type seriesSet struct {
	name string
	samples
}

// newSeriesSet returns a set of series that is exported completely or not at all, because a sum over a subset would be
// wrong. If maxSeries is reached, earlier sets take precedence.
func (s *nodeSamples) newSeriesSet(name string) *samples {
	d := &seriesSet{name: name}
	s.details = append(s.details, d)
	return &d.samples
}

// fit returns the totals and as many details as the given number of series allows. The sizes of the remaining details
// are exported as omittedSeries.
func (s *nodeSamples) fit(room int) []prometheus.Collector {
	shown := []prometheus.Collector{&s.totals}
	room -= s.totals.series + len(s.details)
	for _, d := range s.details {
		omitted := d.series
		if d.series <= room {
			room, omitted = room-d.series, 0
			shown = append(shown, &d.samples)
		}
		s.totals.add(omittedSeries, float64(omitted), d.name)
	}
	return shown
}

// countSeries counts as Prometheus does, where each bucket, quantile, sum and count is a series.
func countSeries(families []*dto.MetricFamily) (n int) {
	for _, f := range families {
		for _, m := range f.Metric {
			switch {
			case m.Histogram != nil:
				n += len(m.Histogram.Bucket) + histogramExtras
			case m.Summary != nil:
				n += len(m.Summary.Quantile) + 2
			default:
				n++
			}
		}
	}
	return n
}
