package admin

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/storage/logdir"
	"tidemark/test/harness/must"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

// options describe a node that is ready and has no partitions.
func options(t *testing.T) Options {
	dirs := must.Value(logdir.Open(logdir.Options{FS: vfs.NewMem(), Dirs: []string{"/data"}, Clock: time.Now,
		Rand: func() uint64 { return 1 }, NewID: func() kafka.UUID { return kafka.UUID{1} }, Scheduler: idle{}}))
	t.Cleanup(func() { _ = dirs.Close(-1) })
	log, ready, nothing := slog.New(slog.DiscardHandler), func() bool { return true }, func() string { return "" }
	return Options{Address: "127.0.0.1:0", Protection: nothing, Logger: log, Spare: func() bool { return false },
		Metrics: monitor.New(monitor.Options{Ready: ready, Logger: log, MaxSeries: func() int { return 10_000 }}),
		Mux:     noderpc.NewMux(1),
		Health: Health{Ready: ready, NotReadyReason: nothing, Dirs: dirs, MetadataFailure: func() error { return nil },
			Remarks: func() []string { return nil }, ControllerSilence: func() time.Duration { return 0 }}}
}

// idle is a scheduler that runs nothing.
type idle struct{ logdir.Scheduler }

func open(t *testing.T, nw *simnet.Network) *Port {
	o := options(t)
	o.Listen = nw.Client().Listen
	p := must.Value(Open(t.Context(), o))
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func wantOK(t *testing.T, nw *simnet.Network, p *Port, path string) {
	t.Helper()
	r := must.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.Address()+path, nil))
	r.Close = true
	client := http.Client{Transport: &http.Transport{DialContext: nw.Client().DialContext}}
	response := must.Value(client.Do(r))
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("%s: %s", path, response.Status)
	}
}

// ask sends a request as if it came from the address peer.
func ask(p *Port, peer, path string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil)
	r.RemoteAddr = peer
	p.ServeHTTP(w, r)
	return w
}

func TestPageOnAllAddressesNeedsAToken(t *testing.T) {
	p := newPort(options(t))
	p.address = &net.TCPAddr{IP: net.IPv4zero}
	if w := ask(p, "127.0.0.1:1", "/"); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), tokenKey) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestWhyWithoutATokenServesOnlyThisMachine(t *testing.T) {
	p := newPort(options(t))
	for peer, status := range map[string]int{"192.0.2.1:1": http.StatusForbidden,
		"127.0.0.1:1": http.StatusBadRequest, "[::1]:1": http.StatusBadRequest} {
		if w := ask(p, peer, "/why?for=soon"); w.Code != status {
			t.Errorf("%s: %d %s", peer, w.Code, w.Body)
		}
	}
}

func TestPortThatIsOpenToAllLogsAWarning(t *testing.T) {
	for file, warnings := range map[string]int{"": 1, "token": 0} {
		var log strings.Builder
		o := options(t)
		o.TokenFile, o.Logger = file, slog.New(slog.NewTextHandler(&log, nil))
		p := newPort(o)
		p.address = &net.TCPAddr{Port: 9464}
		p.warnOfMissingToken()
		if strings.Count(log.String(), "other machines can read /metrics") != warnings {
			t.Errorf("with the token file %q: %s", file, &log)
		}
	}
}

func TestWithAnAuthorizerOnlyTheTokenShowsNames(t *testing.T) {
	o := options(t)
	o.UsesACLs, o.Health.Remarks = true, func() []string { return []string{"partition orders-0 is offline"} }
	p := newPort(o)
	if w := ask(p, "127.0.0.1:1", "/ready"); w.Code != http.StatusOK || w.Body.String() != "ready\n" {
		t.Errorf("/ready: %d %s", w.Code, w.Body)
	}
	if w := ask(p, "127.0.0.1:1", "/why"); w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), tokenKey) {
		t.Errorf("/why: %d %s", w.Code, w.Body)
	}
}
