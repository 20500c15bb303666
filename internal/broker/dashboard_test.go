package broker_test

import (
	"encoding/json"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

// Every metric and label that the dashboard or an alert rule uses is served by a broker at work.
func TestDashboardAndAlertsUseServedMetrics(t *testing.T) {
	t.Parallel()
	b := brokertest.StartWatched(t, t.TempDir(), nil)
	c := brokertest.Client(t, b)
	brokertest.ProduceValues(t, c, "a", 0, 1)
	brokertest.CommitOffset(t, c, "g", 0)
	if _, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, nil, "a"); err == nil {
		t.Fatal("the topic was created twice")
	}
	page := scrapeText(b, time.Minute)
	ca := certs.NewCA(t)
	settings := ca.Settings(t, certs.PEM, ca.Issue(t, "broker"))
	settings["listeners"] = "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0"
	withTLS := brokertest.MetricsPage(t, brokertest.Start(t, t.TempDir(), settings)).Text
	page += withTLS + scrapeText(brokertest.Start(t, t.TempDir(), brokertest.CombinedNode("127.0.0.1:0")), time.Minute)
	page += scrapeText(brokertest.Start(t, t.TempDir(), brokertest.FakeS3(t).Properties()), time.Minute)

	dashboard := must.Value(os.ReadFile("../../packaging/monitoring/dashboard.json"))
	if !json.Valid(dashboard) {
		t.Error("the dashboard is not JSON")
	}
	both := string(dashboard) + string(must.Value(os.ReadFile("../../packaging/monitoring/alerts.yml")))
	names := regexp.MustCompile(`\b(tidemark|process|go)_\w+`).FindAllString(both, -1)
	if len(names) < 50 {
		t.Errorf("found only %d names", len(names))
	}
	for _, name := range names {
		linuxOnly := strings.HasPrefix(name, "process_") && runtime.GOOS != "linux"
		if !linuxOnly && !strings.Contains(page, "\n"+name+" ") && !strings.Contains(page, "\n"+name+"{") {
			t.Errorf("%s is not served", name)
		}
	}
	for _, label := range regexp.MustCompile(`(?:\{\{|\$labels\.)(\w+)`).FindAllStringSubmatch(both, -1) {
		if !strings.Contains(page, "{"+label[1]+`="`) && !strings.Contains(page, ","+label[1]+`="`) {
			t.Errorf("no metric has the label %s", label[1])
		}
	}
}
