package monitor

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Metrics about directories, topics, partitions and groups are absent during startup and shutdown. They are also absent
// if a disk hangs.

var (
	nodeReady = ofBroker.gauge("tidemark_ready",
		"1 from the end of startup until shutdown begins. Kafka: BrokerState.")
	scrapeBlocked = ofBroker.gauge("tidemark_scrape_blocked",
		"1 if this scrape gave up on the metrics of directories, topics and groups, usually because a disk "+
			"hangs.")
	omittedSeries = ofBroker.gauge("tidemark_metrics_omitted_series",
		"Series that were omitted to keep this scrape within its limit, or because their names need the admin token.",
		"detail")
	seriesLimit = ofBroker.gauge("tidemark_metrics_max_series",
		"Limit on the series of a scrape, from tidemark.metrics.max.series or the memory limit.")
)

// Scrape writes all metrics as [ContentType]. timeout limits how long it waits for the coordinator and reads logs. A
// scrape that is blocked for twice as long, or finds a disk stalled, omits the metrics of the [Node].
func (m *Metrics) Scrape(w io.Writer, timeout time.Duration) { m.scrape(w, timeout, true) }

// ScrapeTotals is like [Metrics.Scrape], but omits the series that name a topic, a group or a user, and reports their
// number.
func (m *Metrics) ScrapeTotals(w io.Writer, timeout time.Duration) { m.scrape(w, timeout, false) }

func (m *Metrics) scrape(w io.Writer, timeout time.Duration, withNames bool) {
	maxSeries := m.o.MaxSeries()
	node, blocked := m.readNode(timeout, maxSeries)
	ready := m.o.Ready()
	if !ready { // shutdown closes the coordinator first, which would look like no groups and no lag
		node, blocked = new(nodeSamples), false
	}
	node.totals.add(nodeReady, oneIf(ready))
	node.totals.add(scrapeBlocked, oneIf(blocked))
	node.totals.add(seriesLimit, float64(maxSeries))

	families := m.gather(m.registry)
	shown := prometheus.NewRegistry()
	others := countSeries(families)
	if withNames {
		shown.MustRegister(node.fit(maxSeries - others)...)
		m.logOmissions(node, maxSeries, others)
	} else {
		families = slices.DeleteFunc(families, hasNames)
		node.totals.add(omittedSeries, float64(others-countSeries(families)), "user")
		shown.MustRegister(node.fit(0)...)
	}
	writeText(w, append(families, m.gather(shown)...))
}

// hasNames reports whether the series of a metric name a topic, a group or a user.
func hasNames(f *dto.MetricFamily) bool {
	d := catalog[f.GetName()]
	return d != nil && slices.ContainsFunc(d.labels, func(label string) bool {
		return label == "topic" || label == "group" || label == "user"
	})
}

// logOmissions logs a line if a scrape omits other details than the previous one. others is the number of series
// outside of node.
func (m *Metrics) logOmissions(node *nodeSamples, maxSeries, others int) {
	if len(node.details) == 0 {
		return // the node was not read
	}
	var names []string
	needed := others + node.totals.series
	for _, d := range node.details {
		needed += d.series
		if d.omitted {
			names = append(names, d.name)
		}
	}
	omitted := strings.Join(names, ",")
	switch before, _ := m.omitted.Swap(omitted).(string); omitted {
	case before:
	case "":
		m.o.Logger.Info("/metrics has all details again", "series", needed, "limit", maxSeries)
	default:
		m.o.Logger.Warn("/metrics omits details because they have too many series; raise tidemark.metrics.max.series "+
			"to show them", "details", omitted, "needed", needed, "limit", maxSeries)
	}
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
func (m *Metrics) readNode(timeout time.Duration, maxSeries int) (_ *nodeSamples, blocked bool) {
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
		s := m.readNodeLocked(ctx, maxSeries)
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
func (m *Metrics) readNodeLocked(ctx context.Context, maxSeries int) *nodeSamples {
	defer func() {
		if failure := recover(); failure != nil {
			m.o.Logger.Error("a scrape panicked", "panic", failure, "stack", string(debug.Stack()))
			m.server.panics.Inc()
		}
	}()
	s := &nodeSamples{maxSeries: maxSeries}
	if m.node != nil {
		m.node.read(ctx, s)
	}
	return s
}

// nodeSamples holds what one scrape has read from a [Node].
type nodeSamples struct {
	maxSeries int
	totals    samples // always shown
	details   []*seriesSet
}

// seriesSet is a set of series whose number grows with the data, such as those of all partitions. The log messages and
// the label of omittedSeries call such a set a detail.
type seriesSet struct {
	name    string
	omitted bool // set by nodeSamples.fit
	samples
}

// newSeriesSet returns a set of series that is exported completely or not at all, because a sum over a subset would be
// wrong. If the limit is reached, earlier sets take precedence.
func (s *nodeSamples) newSeriesSet(name string) *samples {
	d := &seriesSet{name: name, samples: samples{most: max(s.maxSeries, 1)}}
	s.details = append(s.details, d)
	return &d.samples
}

// fit returns the totals and as many details as the given number of series allows. The sizes of the remaining details
// are exported as omittedSeries.
func (s *nodeSamples) fit(room int) []prometheus.Collector {
	shown := []prometheus.Collector{&s.totals}
	room -= s.totals.series + len(s.details)
	for _, d := range s.details {
		d.omitted = d.series > max(room, 0)
		if d.omitted {
			s.totals.add(omittedSeries, float64(d.series), d.name)
			continue
		}
		room -= d.series
		shown = append(shown, &d.samples)
		s.totals.add(omittedSeries, 0, d.name)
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
