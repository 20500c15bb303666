package main

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/tidemarktest"
)

func listTopicsWith(t *testing.T, b *tidemarktest.Broker, settings string) (string, int) {
	file := t.TempDir() + "/client.properties"
	mustWrite(t, file, []byte(strings.ReplaceAll(settings, " ", "\n")))
	return callJoined(t, "kafka-topics", "--list", "--bootstrap-server", b.Addr(), "--command-config", file)
}

func TestAdminToolsNameWhatTheyIgnore(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	for settings, want := range map[string]string{
		"request.timeout.ms=50000 acks=1 group.id=g client.dns.lookup=use_all_dns_ips": "",

		"securty.protocol=SSL":         "did you mean security.protocol?",
		"retries=1 retry.backoff.ms=5": "no effect in this tool: retries, retry.backoff.ms",
		"request.timeout.ms=5s":        "request.timeout.ms: Not a number of type INT",
		"request.timeout.ms=90000":     "Overriding the default value for default.api.timeout.ms",
		"request.timeout.ms=3600000":   "which uses 900000",
	} {
		if out, _ := listTopicsWith(t, b, settings); !strings.Contains(out, want) || want == "" && len(out) > 1 {
			t.Errorf("%s: want %q, got:\n%s", settings, want, out)
		}
	}
}

// With the default of 30 s, the unanswered requests would use up the minute of the call.
func TestAdminToolsRepeatARequestAfterItsTimeout(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	var requests atomic.Int32
	b.Inject(kmsg.Metadata, tidemarktest.Fault{Delay: time.Hour,
		Match: func(*tidemarktest.Request) bool { return requests.Add(1) <= 3 }})
	if out, status := listTopicsWith(t, b, "request.timeout.ms=100"); status != 0 || requests.Load() <= 3 {
		t.Errorf("status %d after %d requests:\n%s", status, requests.Load(), out)
	}
}
