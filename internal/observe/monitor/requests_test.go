package monitor

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/serve/server"
)

func newMetrics() *Metrics {
	return New(Options{Version: "v1", Ready: func() bool { return true }, Logger: slog.New(slog.DiscardHandler),
		MaxSeries: func() int { return 10_000 }})
}

func countRequest(m server.Metrics) {
	m.RequestReceived(int16(kmsg.Produce), 9, 1000)
	m.ResponseSent(int16(kmsg.Produce), 60, server.Timing{Local: 80 * time.Microsecond, Waited: time.Millisecond,
		Queued: time.Microsecond, Sending: 20 * time.Microsecond})
}

func TestTimesOfRequests(t *testing.T) {
	m := newMetrics()
	for _, took := range []server.Timing{{Local: 100 * time.Microsecond}, {Local: 101 * time.Microsecond},
		{Waited: time.Minute, Throttle: -time.Second},
		{Admission: time.Second / 2, Queued: time.Second, Sending: 2 * time.Second}} {
		m.Server().RequestReceived(int16(kmsg.Fetch), 4, 10)
		m.Server().ResponseSent(int16(kmsg.Fetch), 7, took)
	}
	const total = `tidemark_request_seconds_bucket{api="Fetch",le=`
	const phase = `tidemark_request_phase_seconds_total{api="Fetch",`
	page := scrape(t, m)
	wantLines(t, page, total+`"0.0001"} 1`, total+`"0.0004"} 2`, total+`"26.2144"} 3`, total+`"+Inf"} 4`,
		`tidemark_request_work_seconds_bucket{api="Fetch",le="0.0001"} 2`,
		`tidemark_request_work_seconds_sum{api="Fetch"} 3.500201`, phase+`phase="remote"} 60`, phase+`phase="throttle"} 0`,
		phase+`phase="response_queue"} 1`, phase+`phase="response_send"} 2`,
		phase+`phase="request_queue"} 0.5`, "tidemark_response_bytes_total 28",
		`tidemark_api_request_bytes_total{api="Fetch"} 40`, `tidemark_requests_total{api="Fetch"} 4`,
		`tidemark_requests_total{api="Produce"} 0`, `tidemark_request_seconds_count{api="Produce"} 0`)
	if strings.Contains(page, `{api="Produce",phase=`) {
		t.Error("an API that was never used has details")
	}
}

func TestCountingARequestAllocatesNothing(t *testing.T) {
	m := newMetrics().Server()
	if n := testing.AllocsPerRun(100, func() { countRequest(m) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkCountRequest(b *testing.B) {
	m := newMetrics().Server()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			countRequest(m)
		}
	})
}
