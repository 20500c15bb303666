package broker_test

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// unmountedPartition returns a log directory in which a-0, with one record, is a link to a missing target.
func unmountedPartition(t *testing.T) (dir string, mount func()) {
	t.Helper()
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "target")
	b := brokertest.Start(t, dir, nil)
	c := brokertest.LedgerClient(t, b)
	c.CreateTopic(t, "a", 1)
	if code := brokertest.ProduceOne(t, c, 0); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	brokertest.Stop(t, b)
	brokertest.Rename(t, filepath.Join(dir, "a-0"), target+".aside")
	if err := os.Symlink(target, filepath.Join(dir, "a-0")); err != nil {
		t.Fatal(err)
	}
	return dir, func() { brokertest.Rename(t, target+".aside", target) }
}

// In a cluster, a broken link counts as a lost log instead.
func TestLinkedPartitionIsServedOnceMounted(t *testing.T) {
	t.Parallel()
	dir, mount := unmountedPartition(t)
	b := brokertest.Start(t, dir, nil)
	c := brokertest.LedgerClient(t, b)
	want := "ready\npartition a-0 is offline: " + filepath.Join(dir, "a-0") + " is a broken symbolic link"
	if code, body := brokertest.Get(t, b, "/ready"); code != http.StatusOK || !strings.HasPrefix(body, want) {
		t.Errorf("/ready: %d %s", code, body)
	}
	if code := brokertest.ProduceOne(t, c, 0); code != kerr.KafkaStorageError.Code {
		t.Errorf("produce without the disk: %v", kerr.ErrorForCode(code))
	}
	mount()
	b.Dirs().RetryOffline()
	c.AwaitLeaders(t, "a", 1)
	if code, end := brokertest.ProduceOne(t, c, 0), c.EndOffset(t, "a", 0); code != 0 || end != 2 {
		t.Errorf("produce with the disk: %v; the log ends at %d, want 2", kerr.ErrorForCode(code), end)
	}
	if _, body := brokertest.Get(t, b, "/ready"); body != "ready\n" {
		t.Errorf("/ready with the disk: %s", body)
	}
}

// If a topic is deleted and created again while its disk is away, the old records are kept but not served.
func TestLinkToAnEarlierTopicBecomesStray(t *testing.T) {
	t.Parallel()
	brokertest.InBothRoles(t, testLinkToAnEarlierTopicBecomesStray)
}

func testLinkToAnEarlierTopicBecomesStray(t *testing.T) {
	dir, mount := unmountedPartition(t)
	b := brokertest.Start(t, dir, nil)
	c := brokertest.LedgerClient(t, b)
	c.DeleteTopic(t, "a")
	if _, err := kadm.NewClient(brokertest.Client(t, b)).CreateTopic(t.Context(), 1, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	mount()
	b.Dirs().RetryOffline()
	c.AwaitLeaders(t, "a", 1)
	kept := must.Value(filepath.Glob(filepath.Join(dir, "a-0.*-stray", "*.log")))
	if end := c.EndOffset(t, "a", 0); end != 0 || len(kept) != 1 {
		t.Errorf("the new log ends at %d; old segments: %v", end, kept)
	}
}

// A lost log gives its directory a new id. If the controller became active again to record that id, a change in
// progress would be sent twice, and fail because it was already made.
func TestControllerStaysActiveAfterALostLog(t *testing.T) {
	t.Parallel()
	brokertest.InBothRoles(t, func(t *testing.T) {
		dir, _ := unmountedPartition(t)
		inCluster := brokertest.InClusterRole(t)
		var logged strings.Builder
		b := must.Value(brokertest.TryStart(t, broker.Options{Logger: slog.New(slog.NewTextHandler(&logged, nil)),
			Properties: map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: ""}}))
		t.Cleanup(func() {
			brokertest.Stop(t, b)
			n := strings.Count(logged.String(), "this node is the active controller")
			if n > 1 || inCluster && n == 0 {
				t.Errorf("the controller became active %d times", n)
			}
		})
		c := brokertest.LedgerClient(t, b)
		const severalTicks = 300 * time.Millisecond
		for start := time.Now(); time.Since(start) < severalTicks; {
			c.CreateTopic(t, "b", 1)
			c.DeleteTopic(t, "b")
		}
	})
}

func TestReadOnlyExplainsABrokenLink(t *testing.T) {
	t.Parallel()
	dir, _ := unmountedPartition(t)
	link := filepath.Join(dir, "a-0")
	want := link + " is a broken symbolic link"
	var logged strings.Builder
	o := broker.Options{ReadOnly: []string{link}, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
		Properties: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: ""}}
	if _, err := brokertest.TryStart(t, o); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	o.ReadOnly = []string{dir}
	brokertest.Stop(t, must.Value(brokertest.TryStart(t, o)))
	if !strings.Contains(logged.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, &logged)
	}
}
