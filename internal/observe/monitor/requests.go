package monitor

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/server"
)

var (
	requestCount = ofRequests.counter("tidemark_requests_total",
		"Requests received. Kafka: RequestsPerSec.", "api")
	requestTime = ofRequests.histogram("tidemark_request_seconds", latencyBuckets,
		"Time from the arrival of a request to the last byte of its response. Kafka: TotalTimeMs.", "api")
	requestWork = ofRequests.histogram("tidemark_request_work_seconds", latencyBuckets,
		"Time of a request without its wait for records, replicas or group members.", "api")
	requestPhases = ofRequests.counter("tidemark_request_phase_seconds_total",
		"Time of requests by phase: request_queue, local, remote, response_queue, response_send, throttle. Kafka: "+
			"RequestQueueTimeMs, LocalTimeMs, RemoteTimeMs, ResponseQueueTimeMs, ResponseSendTimeMs, ThrottleTimeMs.",
		"api", "phase")
	requestQueueTime = ofRequests.counter("tidemark_request_queue_seconds_total",
		"Time that requests and TLS handshakes waited for memory or for CPU time. Kafka: RequestQueueTimeMs.")
	requestBytes = ofRequests.counter("tidemark_request_bytes_total",
		"Bytes of all requests.")
	apiRequestBytes = ofRequests.counter("tidemark_api_request_bytes_total",
		"Bytes of requests, by API. Kafka: RequestBytes.", "api")
	responseBytes = ofRequests.counter("tidemark_response_bytes_total",
		"Bytes of all responses.")
	handlerPanics = ofRequests.counter("tidemark_handler_panics_total",
		"Requests whose handler panicked. Each is a bug.")
)

// The per-API metrics are indexed by Kafka's API key. Tidemark's own APIs use the slots after those.
const (
	voterSlot      = kmsg.MaxKey + 1
	nodeRPCSlot    = voterSlot + 1
	findRangesSlot = voterSlot + 2
	acceptLossSlot = voterSlot + 3
)

func slotOf(key int16) int16 {
	switch key {
	case protocol.KeyNodeRPC:
		return nodeRPCSlot
	case protocol.KeyFindRanges:
		return findRangesSlot
	case protocol.KeyAcceptLoss:
		return acceptLossSlot
	}
	return min(key, voterSlot)
}

// requestMetrics implements the part of [server.Metrics] that counts requests. It is on the hot path, so it updates
// plain numbers under one lock, which a scrape converts to series. The Prometheus types would cost about fifteen atomic
// operations per request.
type requestMetrics struct {
	apis           [acceptLossSlot + 1]apiMetrics
	received, sent atomic.Int64 // bytes
	queued, panics prometheus.Counter
}

type apiMetrics struct {
	requests, bytes atomic.Int64

	mu    locks.Mutex // guards times
	times apiTimes
}

// apiTimes adds up the times of the completed requests of one API. They are in seconds, because thousands of waiting
// fetches would overflow a Duration within weeks.
type apiTimes struct {
	total, work                                         latencies
	admission, local, remote, queued, sending, throttle float64
}

func newRequestMetrics(r prometheus.Registerer) *requestMetrics {
	m := &requestMetrics{queued: requestQueueTime.newCounters(r).WithLabelValues(),
		panics: handlerPanics.newCounters(r).WithLabelValues()}
	r.MustRegister(collectorFunc(m.read))
	return m
}

func (m *requestMetrics) RequestQueued(wait time.Duration) { addTime(m.queued, wait) }

func (m *requestMetrics) RequestReceived(key, _ int16, frameBytes int) {
	m.received.Add(int64(frameBytes))
	a := &m.apis[slotOf(key)]
	a.requests.Add(1)
	a.bytes.Add(int64(frameBytes))
}

func (m *requestMetrics) ResponseSent(key int16, frameBytes int64, t server.Timing) {
	m.sent.Add(frameBytes)
	work := t.Admission + t.Local + t.Queued + t.Sending
	a := &m.apis[slotOf(key)]
	a.mu.Lock()
	defer a.mu.Unlock()
	a.times.total.observe(seconds(work + t.Waited))
	a.times.work.observe(seconds(work))
	a.times.admission += seconds(t.Admission)
	a.times.local += seconds(t.Local)
	a.times.remote += seconds(t.Waited)
	a.times.queued += seconds(t.Queued)
	a.times.sending += seconds(t.Sending)
	a.times.throttle += seconds(t.Throttle)
}

func (m *requestMetrics) HandlerPanic(int16) { m.panics.Inc() }

func (m *requestMetrics) read(s *samples) {
	s.addInt(requestBytes, m.received.Load())
	s.addInt(responseBytes, m.sent.Load())
	for key := range int16(voterSlot) {
		if kmsg.RequestForKey(key) != nil {
			m.apis[key].read(s, protocol.APIName(key))
		}
	}
	for _, key := range []int16{protocol.KeyVoter, protocol.KeyNodeRPC, protocol.KeyFindRanges, protocol.KeyAcceptLoss} {
		if own := &m.apis[slotOf(key)]; own.requests.Load() > 0 {
			own.read(s, protocol.APIName(key))
		}
	}
}

func (a *apiMetrics) read(s *samples, api string) {
	a.mu.Lock()
	t := a.times
	a.mu.Unlock()
	requests := a.requests.Load()
	s.addInt(requestCount, requests, api)
	s.addHistogram(requestTime, t.total.snapshot(), api)
	if requests == 0 && t == (apiTimes{}) { // most APIs are never used, and their series count against the limit
		return
	}
	s.addInt(apiRequestBytes, a.bytes.Load(), api)
	s.addHistogram(requestWork, t.work.snapshot(), api)
	s.add(requestPhases, t.admission, api, "request_queue")
	s.add(requestPhases, t.local, api, "local")
	s.add(requestPhases, t.remote, api, "remote")
	s.add(requestPhases, t.queued, api, "response_queue")
	s.add(requestPhases, t.sending, api, "response_send")
	s.add(requestPhases, t.throttle, api, "throttle")
}

// latencies is a histogram over latencyBuckets. It is not safe for concurrent use.
type latencies struct {
	counts [latencyBounds + 1]uint64 // the last element is the +Inf bucket
	sum    float64
}

func (l *latencies) observe(took float64) {
	i := 0
	for i < latencyBounds && took > latencyBuckets[i] {
		i++
	}
	l.counts[i]++
	l.sum += took
}

func (l *latencies) snapshot() *distribution {
	d := &distribution{sum: l.sum, upTo: make(map[float64]uint64, latencyBounds)}
	for i, bound := range latencyBuckets {
		d.count += l.counts[i]
		d.upTo[bound] = d.count
	}
	d.count += l.counts[latencyBounds]
	return d
}

// seconds converts d, clamping it at 0 because a counter must not decrease.
func seconds(d time.Duration) float64 { return float64(max(d, 0)) / float64(time.Second) }

func addTime(c prometheus.Counter, d time.Duration) { c.Add(seconds(d)) }
