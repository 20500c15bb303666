package broker

import (
	"bytes"
	"encoding/base64"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestProbesGetPastOtherAdminConnections(t *testing.T) {
	t.Parallel()
	b := startBroker(t, t.TempDir(), nil)
	for name, sent := range map[string]string{
		"silent":         "",
		"idle":           "GET /live HTTP/1.1\r\nHost: a\r\n\r\n",
		"half a header":  "GET /live HTTP/1.1\r\nHo",
		"no body":        "GET /metrics HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n",
		"unread answers": strings.Repeat("GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n", 10),
	} {
		t.Run(name, func(t *testing.T) {
			for range adminClients + 4 {
				c := must(net.Dial("tcp", b.AdminAddress()))
				defer c.Close()
				must(io.WriteString(c, sent))
			}
			for _, path := range []string{"/live", "/ready", "/metrics"} {
				wantPage(t, b, path, "", http.StatusOK)
			}
		})
	}
}

func TestWhichAdminConnectionGivesWay(t *testing.T) {
	now := time.Now()
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	page := adminConn{opened: ago(time.Minute), handling: true}
	probe := adminConn{opened: now, reading: now}
	silent := adminConn{opened: ago(adminGlance), reading: ago(adminGlance)}
	unread := adminConn{opened: ago(time.Minute), handling: true, writing: ago(time.Second)}
	polling := adminConn{opened: ago(time.Minute), reading: now}
	for name, c := range map[string]struct {
		pages  int
		others []adminConn
		want   int
	}{
		"a new connection gets a moment":   {adminWorkers, []adminConn{probe}, -1},
		"tails and a few pages stay":       {adminWorkers, []adminConn{probe, silent}, adminWorkers + 1},
		"a busy client is idle in between": {1, []adminConn{probe, polling}, 2},
		"slow pages do not hold all":       {adminClients - 1, []adminConn{silent}, adminWorkers},
		"who does not read goes first":     {adminClients - 2, []adminConn{silent, unread}, adminClients - 1},
	} {
		var open []*adminConn
		for _, conn := range append(slices.Repeat([]adminConn{page}, c.pages), c.others...) {
			open = append(open, &conn)
		}
		if got := slices.Index(open, displaceable(open, now)); got != c.want {
			t.Errorf("%s: connection %d gives way, want %d", name, got, c.want)
		}
	}
}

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
		b := must(Start(t.Context(), Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
			Properties: map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
				adminKey: "127.0.0.1:0", adminTokenKey: file}}))
		for _, header := range c.headers {
			wantPage(t, b, c.path, header, c.status)
		}
		stopBroker(t, b)
		if text := log.String(); strings.Contains(text, "wrong admin token") != c.audited ||
			strings.Contains(text, "guess") {
			t.Errorf("%s with %q: want audited=%v, got\n%s", c.path, c.headers, c.audited, text)
		}
	}
}
