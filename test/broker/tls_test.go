package broker_test

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func replaceFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.Rename(certs.File(t, data), path); err != nil {
		t.Fatal(err)
	}
}

func TestListenersHaveMetrics(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	props := ca.Settings(t, certs.JKS, ca.Issue(t, "broker"))
	props["listeners"], props["inter.broker.listener.name"] = "SSL://127.0.0.1:0", "SSL"
	b := brokertest.Start(t, t.TempDir(), props)
	page := brokertest.MetricsPage(t, b).Text
	for _, want := range []string{"tidemark_open_listeners 0\n",
		`tidemark_certificate_expiry_seconds{listener="SSL"} 3`} { // a year has 31 million seconds
		if !strings.Contains(page, want) {
			t.Errorf("/metrics lacks %q", want)
		}
	}
}

func TestAdminToken(t *testing.T) {
	t.Parallel()
	file := certs.File(t, []byte("\ufefftopsecret\r\n"))
	b := brokertest.Start(t, t.TempDir(), map[string]string{brokertest.AdminTokenKey: file})
	check := func(path, authorization string, want int) {
		t.Helper()
		request := must.Value(http.NewRequest(http.MethodGet, "http://"+brokertest.AdminAddress(b)+path, nil))
		request.Header.Set("Authorization", authorization)
		response := must.Value(brokertest.HTTPClient(t).Do(request))
		defer response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("%s with %q: got %d, want %d", path, authorization, response.StatusCode, want)
		}
	}
	check("/live", "", http.StatusOK)
	check("/ready", "", http.StatusOK)
	check("/metrics", "Bearer topsecret", http.StatusOK)
	replaceFile(t, file, []byte("next"))
	check("/metrics", "bearer next", http.StatusOK)
	for _, wrong := range []string{"", "Bearer", "Bearer topsecret", "Basic next", "next"} {
		check("/metrics", wrong, http.StatusUnauthorized)
	}
	replaceFile(t, file, nil)
	check("/metrics", "Bearer ", http.StatusServiceUnavailable)
	_, err := startsWith(t, broker.Options{}, map[string]string{"log.dirs": t.TempDir(), brokertest.AdminTokenKey: file})
	if !strings.Contains(err.Error(), "one line with the token") {
		t.Errorf("start with an empty token: %v", err)
	}
}
