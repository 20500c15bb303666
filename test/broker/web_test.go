package broker_test

import (
	"bytes"
	"encoding/base64"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
)

// wantPage asks the admin port for a path with one header, given as "Name: value".
func wantPage(t *testing.T, b *broker.Broker, path, header string, status int) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+brokertest.AdminAddress(b)+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if name, value, ok := strings.Cut(header, ": "); name == "Host" {
		r.Host = value
	} else if ok {
		r.Header.Set(name, value)
	}
	r.Close = true
	response, err := brokertest.HTTPClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != status {
		t.Errorf("%s with %q: %s, want %d", path, header, response.Status, status)
	}
}

func TestWebUIWithoutToken(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	for header, status := range map[string]int{
		"": 200, "Host: localhost:1": 200, "Host: [::1]": 200, "Origin: http://" + brokertest.AdminAddress(b): 200,
		"Host: localhost.example": 403, "Origin: http://other.example": 403, "Origin: null": 403,
		"Sec-Fetch-Site: cross-site": 403, "Sec-Fetch-Site: same-origin": 200,
	} {
		wantPage(t, b, "/", header, status)
		wantPage(t, b, "/why", header, status)
	}
	b = brokertest.Start(t, t.TempDir(), map[string]string{"authorizer.class.name": config.StandardAuthorizer})
	for path, status := range map[string]int{"/": 403, "/tail?topic=a": 403, "/search?topic=a&key=k": 403,
		"/metrics": 200} {
		wantPage(t, b, path, "", status)
	}
}

func TestWebUIAsksForTokenAndAudits(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("topsecret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	b, err := brokertest.TryStart(t, broker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Properties: map[string]string{
			"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "127.0.0.1:0",
			brokertest.AdminTokenKey: file}})
	if err != nil {
		t.Fatal(err)
	}
	defer brokertest.Stop(t, b)
	brokertest.LedgerClient(t, b).CreateTopic(t, "a", 1)
	if err := brokertest.Client(t, b).ProduceSync(t.Context(), &kgo.Record{Topic: "a"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	basic := func(login string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(login))
	}
	for _, path := range []string{"/", "/why", "/?topic=a", "/?topic=a&at=0", "/tail?topic=a"} {
		wantPage(t, b, path, "", 401)
		wantPage(t, b, path, basic("topsecret:"), 401)
		wantPage(t, b, path, basic("ann:topsecret"), 200)
	}
	wantPage(t, b, "/", "Authorization: Bearer topsecret", 200)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	wantPage(t, b, "/", "", 503)
	brokertest.Stop(t, b)
	for text, n := range map[string]int{"records viewed": 3, "client=127.0.0.1 topic=a records=1 offsets=[0:0-0]": 2,
		"tail=true": 1, "topsecret": 0} {
		if strings.Count(log.String(), text) != n || !strings.Contains(log.String(), "wrong admin token") {
			t.Errorf("want the refusal, and %d times %q:\n%s", n, text, &log)
		}
	}
}

func TestStatusesOfWhy(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	for query, status := range map[string]int{"": 200, "for=soon": 400, "group=typo": 404} {
		wantPage(t, b, "/why?"+query, "", status)
	}
}
