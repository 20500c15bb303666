package broker_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// identity returns the node id and the cluster id that a single node reports to clients.
func identity(t *testing.T, b *broker.Broker) (node int32, cluster string) {
	t.Helper()
	m := must.Value(kadm.NewClient(brokertest.Client(t, b)).BrokerMetadata(t.Context()))
	return m.Brokers[0].NodeID, m.Cluster
}

func nodeID(t *testing.T, b *broker.Broker) int32 {
	t.Helper()
	id, _ := identity(t, b)
	return id
}

func TestRecordsSurviveACleanRestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	admin := kadm.NewClient(brokertest.Client(t, b))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "a"); err != nil {
		t.Fatalf("create topic: %v", err)
	}
	brokertest.ProduceValues(t, brokertest.Client(t, b), "a", 0, 5)
	_, cluster := identity(t, b)
	brokertest.Stop(t, b)
	if _, err := os.Stat(filepath.Join(dir, ".kafka_cleanshutdown")); err != nil {
		t.Errorf("clean marker: %v", err)
	}

	b = brokertest.Start(t, dir, nil)
	if _, got := identity(t, b); got != cluster {
		t.Errorf("cluster id after restart: got %s, want %s", got, cluster)
	}
	brokertest.ProduceValues(t, brokertest.Client(t, b), "a", 5, 5)
	want := "v0 v1 v2 v3 v4 v5 v6 v7 v8 v9"
	if got := strings.Join(brokertest.ConsumeValues(t, b, "a", 10), " "); got != want {
		t.Errorf("records: got %s, want %s", got, want)
	}
}

func TestAdminPort(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	for path, want := range map[string]string{"/live": "live", "/ready": "ready",
		"/metrics": "tidemark_start_milliseconds"} {
		resp, err := brokertest.HTTPClient(t).Get("http://" + brokertest.AdminAddress(b) + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			t.Errorf("%s: got status %d, error %v, body without %q", path, resp.StatusCode, err, want)
		}
	}
}

// The scrub checks segments without a seal, and the metrics show it.
func TestScrubProves(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	c := brokertest.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	small := "2000"
	_, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, map[string]*string{"internal.segment.bytes": &small}, "a")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "a", Value: make([]byte, 1500)}).FirstErr(); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
	}
	brokertest.Stop(t, b)
	if err := os.Remove(filepath.Join(dir, "a-0", "tidemark.seals")); err != nil {
		t.Fatal(err)
	}
	b = brokertest.Start(t, dir, map[string]string{"log.initial.task.delay.ms": "0", "tidemark.scrub.interval.ms": "1"})
	eventually.True(t, "all segments but the active one are proven", func() bool {
		all := brokertest.MetricsPage(t, b).Samples
		return all["tidemark_seals_total"] == 9 && all["tidemark_segments_unproven"] == 1
	})
}

func TestASecondBrokerOnTheDirectoryIsRejected(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	brokertest.Start(t, dir, nil)
	_, err := brokertest.TryStart(t, broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("process %d", os.Getpid())) {
		t.Errorf("got %v, want an error that names process %d", err, os.Getpid())
	}
}

func TestNoNewClusterBesidePartitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "a-0"), 0o755); err != nil {
		t.Fatal(err)
	}
	_, err := brokertest.TryStart(t, broker.Options{Properties: map[string]string{"log.dirs": dir,
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}})
	if err == nil || !strings.Contains(err.Error(), "a-0") {
		t.Errorf("got %v, want a refusal that names a-0", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "__cluster_metadata-0")); err == nil {
		t.Error("a metadata log was made")
	}
}
