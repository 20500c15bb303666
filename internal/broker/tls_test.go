package broker

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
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
	b := startBroker(t, t.TempDir(), props)
	page := metricsPage(t, b).Text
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
	b := startBroker(t, t.TempDir(), map[string]string{adminTokenKey: file})
	check := func(path, authorization string, want int) {
		t.Helper()
		request := must(http.NewRequest(http.MethodGet, "http://"+b.AdminAddress()+path, nil))
		request.Header.Set("Authorization", authorization)
		response := must(httpClient(t).Do(request))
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
	_, err := startsWith(t, Options{}, map[string]string{"log.dirs": t.TempDir(), adminTokenKey: file})
	if !strings.Contains(err.Error(), "one line with the token") {
		t.Errorf("start with an empty token: %v", err)
	}
}

func TestReadyNamesTopicsOnlyWithTheToken(t *testing.T) {
	t.Parallel()
	dir, _ := unmountedPartition(t)
	b := startBroker(t, dir, map[string]string{adminTokenKey: certs.File(t, []byte("right"))})
	for _, token := range []string{"", "wrong", "right"} {
		request, response := httptest.NewRequest(http.MethodGet, "/ready", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+token)
		b.role.adminPort().ServeHTTP(response, request)
		if response.Code != http.StatusOK || strings.Contains(response.Body.String(), "a-0") != (token == "right") {
			t.Errorf("%q: %d %s", token, response.Code, response.Body)
		}
	}
}
