package broker_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/certs"
)

func TestReadyNamesTopicsOnlyWithTheToken(t *testing.T) {
	t.Parallel()
	dir, _ := unmountedPartition(t)
	b := brokertest.Start(t, dir, map[string]string{brokertest.AdminTokenKey: certs.File(t, []byte("right"))})
	for _, token := range []string{"", "wrong", "right"} {
		request, response := httptest.NewRequest(http.MethodGet, "/ready", nil), httptest.NewRecorder()
		request.Header.Set("Authorization", "Bearer "+token)
		b.AdminPort().ServeHTTP(response, request)
		if response.Code != http.StatusOK || strings.Contains(response.Body.String(), "a-0") != (token == "right") {
			t.Errorf("%q: %d %s", token, response.Code, response.Body)
		}
	}
}
