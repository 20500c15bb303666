// Package tidemarktest starts a Kafka broker inside a Go test, as net/http/httptest starts a server: in milliseconds,
// on a free port of the loopback interface, by default with its log in memory. Any Kafka client can talk to it, and it
// behaves like `tidemark serve`.
//
//	func TestOrders(t *testing.T) {
//		kafka := tidemarktest.Start(t, tidemarktest.Options{})
//		service := NewService(kafka.Addr())
//		…
//	}
//
// Topics are created on first use unless auto.create.topics.enable is false. Groups rebalance without delay,
// which keeps tests fast: group.initial.rebalance.delay.ms, group.consumer.assignment.interval.ms and their
// counterparts for share and streams groups default to 0.
//
// To test how a program copes with failures, use [Broker.Inject] for error codes, delays and dropped connections, and
// [Broker.Close] and [Broker.Restart] for an outage.
package tidemarktest
