package brokertest

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// Start starts a broker on a free loopback port and stops it at the end of the test.
func Start(t *testing.T, dir string, more map[string]string) *broker.Broker {
	t.Helper()
	props := map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0",
		"tidemark.admin.listener": "127.0.0.1:0"}
	for k, v := range more {
		props[k] = v
	}
	b, err := TryStart(t, broker.Options{Properties: props})
	if err != nil {
		t.Fatalf("start: %v", err)
	}
	t.Cleanup(func() { Stop(t, b) })
	return b
}

// Stop shuts a broker down cleanly.
func Stop(t *testing.T, b *broker.Broker) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := b.Stop(ctx); err != nil {
		t.Errorf("stop: %v", err)
	}
}

// Client returns a client that is closed at the end of the test.
func Client(t *testing.T, b *broker.Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	seeds := b.Addresses()
	if InClusterRole(t) {
		seeds = seeds[:1] // the other one is the controller's
	}
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgoDialer(t)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// AdminAddress returns the address of an admin port on loopback.
func AdminAddress(b *broker.Broker) string { return must.Value(url.Parse(b.WebURL())).Host }

// The config keys of the admin port.
const (
	AdminKey      = "tidemark.admin.listener"
	AdminTokenKey = "tidemark.admin.token.file"
)

// ProduceValues writes n numbered values, and checks that their offsets begin at first.
func ProduceValues(t *testing.T, c *kgo.Client, topic string, first, n int) {
	t.Helper()
	for i := first; i < first+n; i++ {
		r := &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "v%d", i)}
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatalf("produce %d: %v", i, err)
		}
		if r.Offset != int64(i) {
			t.Fatalf("offset of record %d: got %d", i, r.Offset)
		}
	}
}

// ConsumeValues reads partition 0 from its start until it has n values.
func ConsumeValues(t *testing.T, b *broker.Broker, topic string, n int) []string {
	t.Helper()
	c := Client(t, b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var values []string
	for len(values) < n {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("consume after %d records: %v", len(values), err)
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

// Get requests a path from the admin port.
func Get(t *testing.T, b *broker.Broker, path string) (status int, body string) {
	t.Helper()
	resp, err := HTTPClient(t).Get("http://" + AdminAddress(b) + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// CreateTopic creates a topic with one partition and one replica.
func CreateTopic(t *testing.T, b *broker.Broker, name string) {
	t.Helper()
	admin := kadm.NewClient(Client(t, b))
	admin.SetTimeoutMillis(int32(proc.Timeout.Milliseconds()))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
		t.Fatal(err)
	}
}
