package monitor

import (
	"fmt"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/serve/api"
	"tidemark/internal/serve/server"
)

// maxKey is a power of two above the largest API key.
const maxKey = 128

// apiMetrics holds the metrics of one API, so that a request needs no look-up by name.
type apiMetrics struct {
	requests *metrics.Counter
	latency  *metrics.PrometheusHistogram
	// details registers its metrics at the first request, because most APIs are never used.
	details func() *apiDetails
}

type apiDetails struct {
	bytes                                    *metrics.Counter
	work                                     *metrics.PrometheusHistogram
	local, remote, queued, sending, throttle *metrics.FloatCounter
}

func (m *Metrics) watchRequests() {
	m.requestBytes = m.set.NewCounter("tidemark_request_bytes_total")
	m.responseBytes = m.set.NewCounter("tidemark_response_bytes_total")
	m.panics = m.set.NewCounter("tidemark_handler_panics_total")
	m.queueSeconds = m.set.NewFloatCounter("tidemark_request_queue_seconds_total")
	for key := range int16(maxKey) {
		if kmsg.RequestForKey(key) == nil {
			continue
		}
		name := kmsg.NameForKey(key)
		m.apis[key] = &apiMetrics{
			requests: m.set.NewCounter(fmt.Sprintf("tidemark_requests_total{api=%q}", name)),
			latency:  m.histogram(fmt.Sprintf("tidemark_request_seconds{api=%q}", name), 1e-4, 4, 10),
			details:  sync.OnceValue(func() *apiDetails { return m.newAPIDetails(name) }),
		}
	}
}

func (m *Metrics) newAPIDetails(name string) *apiDetails {
	phase := func(phase string) *metrics.FloatCounter {
		return m.set.NewFloatCounter(fmt.Sprintf("tidemark_request_phase_seconds_total{api=%q,phase=%q}", name, phase))
	}
	return &apiDetails{
		bytes: m.set.NewCounter(fmt.Sprintf("tidemark_api_request_bytes_total{api=%q}", name)),
		work:  m.histogram(fmt.Sprintf("tidemark_request_work_seconds{api=%q}", name), 1e-4, 4, 10),
		local: phase("local"), remote: phase("remote"), queued: phase("response_queue"),
		sending: phase("response_send"), throttle: phase("throttle"),
	}
}

func (m *Metrics) RequestQueued(wait time.Duration) { m.queueSeconds.Add(wait.Seconds()) }

func (m *Metrics) RequestReceived(key, _ int16, frameBytes int) {
	m.requestBytes.Add(frameBytes)
	if a := m.apis[key&(maxKey-1)]; a != nil {
		a.requests.Inc()
		a.details().bytes.Add(frameBytes)
	}
}

func (m *Metrics) ResponseSent(key int16, frameBytes int64, t server.Timing) {
	m.responseBytes.Add(int(frameBytes))
	a := m.apis[key&(maxKey-1)]
	if a == nil {
		return
	}
	work, d := t.Local+t.Queued+t.Sending, a.details()
	a.latency.Update((work + t.Waited).Seconds())
	d.work.Update(work.Seconds())
	addTime(d.local, t.Local)
	addTime(d.remote, t.Waited)
	addTime(d.queued, t.Queued)
	addTime(d.sending, t.Sending)
	addTime(d.throttle, t.Throttle)
}

func addTime(seconds *metrics.FloatCounter, d time.Duration) {
	if d > 0 {
		seconds.Add(d.Seconds())
	}
}

func (m *Metrics) HandlerPanic(int16) { m.panics.Inc() }

// watchHandlers returns the callbacks through which the handlers count.
func (m *Metrics) watchHandlers() api.Metrics {
	lookupSegments := m.histogram("tidemark_lookup_segments", 1, 2, 12)
	lookupBytes := m.histogram("tidemark_lookup_scanned_bytes", 64, 4, 12)
	lookupSeconds := m.histogram("tidemark_lookup_seconds", 1e-5, 4, 10)
	converted := m.set.NewCounter(`tidemark_temporary_memory_bytes_total{use="conversion"}`)
	converting := map[kmsg.Key]*metrics.FloatCounter{
		kmsg.Produce: m.set.NewFloatCounter(`tidemark_conversion_seconds_total{api="Produce"}`),
		kmsg.Fetch:   m.set.NewFloatCounter(`tidemark_conversion_seconds_total{api="Fetch"}`),
	}
	return api.Metrics{
		Error: func(key, code int16) {
			name := kerr.UnknownServerError.Message
			if e := kerr.TypedErrorForCode(code); e != nil {
				name = e.Message
			}
			m.count("tidemark_errors_total{api=%q,error=%q}", kmsg.NameForKey(key), name)
		},
		Lookup: func(segments int, bytes int64, took time.Duration) {
			lookupSegments.Update(float64(segments))
			lookupBytes.Update(float64(bytes))
			lookupSeconds.Update(took.Seconds())
		},
		Conversion: func(key kmsg.Key, bytes int, took time.Duration) {
			converted.Add(bytes)
			addTime(converting[key], took)
		},
	}
}
