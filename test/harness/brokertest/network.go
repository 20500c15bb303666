package brokertest

import (
	"net/http"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/base/network"
	"tidemark/internal/broker"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/scraper"
	"tidemark/test/harness/simnet"
)

// simulatedHosts maps the *testing.T of each running simulation to its *simnet.Host.
var simulatedHosts sync.Map

// Simulate runs a test on a simulated clock and network. All its nodes and clients share the loopback interface of one
// simulated host, so it must open sockets only through [NetworkOf] and the helpers that use it.
//
// These tests run without franz-go's build tag synctests, so a mutex in kgo can stop the clock. A client must get its
// producer id before it writes to a topic with several leaders, and must not commit offsets while it rejoins a group.
func Simulate(t *testing.T, test func(*testing.T)) {
	t.Helper()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		simulatedHosts.Store(t, nw.Host("test"))
		t.Cleanup(func() { simulatedHosts.Delete(t) })
		test(t)
	})
}

// NetworkOf returns the simulated network within [Simulate], and otherwise the real one.
func NetworkOf(t *testing.T) network.Network {
	if host, ok := simulatedHosts.Load(t); ok {
		return host.(*simnet.Host).NewProcess()
	}
	return network.System
}

// TryStart is [broker.Start] on the network of the test.
func TryStart(t *testing.T, o broker.Options) (*broker.Broker, error) {
	o.Network = NetworkOf(t)
	if o.Network == network.System {
		o.FencingDelay = node.ShortFencingDelay
	}
	if InClusterRole(t) {
		o.Properties = withClusterRole(o.Properties)
	}
	return broker.Start(t.Context(), o)
}

func kgoDialer(t *testing.T) kgo.Opt { return kgo.Dialer(network.Dialer(NetworkOf(t), proc.Timeout)) }

// LedgerClient returns a client for single requests.
func LedgerClient(t *testing.T, b *broker.Broker) *ledger.Client {
	return ledger.Dial(t, b.Addresses()[0], kgoDialer(t))
}

// HTTPClient returns a client on the network of the test.
func HTTPClient(t *testing.T) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: NetworkOf(t).DialContext, DisableKeepAlives: true}}
}

// MetricsPage reads /metrics from the admin port.
func MetricsPage(t *testing.T, b *broker.Broker) scraper.Page {
	t.Helper()
	status, body := Get(t, b, "/metrics")
	if status != http.StatusOK {
		t.Fatalf("/metrics: %d %s", status, body)
	}
	return must.Value(scraper.Parse(body))
}

// FakeS3 starts an S3 server on the network of the test.
func FakeS3(t *testing.T) *s3test.Server {
	if host, ok := simulatedHosts.Load(t); ok {
		return s3test.FakeOn(t, host.(*simnet.Host))
	}
	return s3test.Fake(t)
}
