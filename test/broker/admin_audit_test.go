package broker_test

import (
	"bytes"
	"encoding/base64"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func TestWrongAdminTokenIsAuditedOnEveryPath(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("right"), 0o600); err != nil {
		t.Fatal(err)
	}
	basic := func(password string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("me:"+password))
	}
	for _, c := range []struct {
		path    string
		headers []string
		status  int
		audited bool
	}{
		{"/metrics", []string{"Authorization: Bearer guess"}, 401, true},
		{"/ready", []string{basic("guess")}, 200, true},
		{"/ready", []string{"", "Authorization: Bearer right", basic("right")}, 200, false},
	} {
		var log bytes.Buffer
		b := must.Value(brokertest.TryStart(t, broker.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Properties: map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
				brokertest.AdminKey: "127.0.0.1:0", brokertest.AdminTokenKey: file}}))
		for _, header := range c.headers {
			wantPage(t, b, c.path, header, c.status)
		}
		brokertest.Stop(t, b)
		if text := log.String(); strings.Contains(text, "wrong admin token") != c.audited ||
			strings.Contains(text, "guess") {
			t.Errorf("%s with %q: want audited=%v, got\n%s", c.path, c.headers, c.audited, text)
		}
	}
}
