package admin

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/internal/base/network"
	"tidemark/internal/security/auth"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/simnet"
)

const gzipMagic = "\x1f\x8b"

// profileClient opens a port with the token "secret". The function that it returns gets a profile, and returns the
// status followed by the body, or else the error.
func profileClient(t *testing.T, nw network.Network) func(ctx context.Context, token, path string) string {
	o := options(t)
	o.Listen, o.TokenFile, o.WarnIfExposed = nw.Listen, certs.File(t, []byte("secret")), func(string) {}
	o.Audit = auth.NewAudit(o.Logger, func(time.Duration, func()) {})
	p := must.Value(Open(t.Context(), o))
	t.Cleanup(func() { _ = p.Close() })
	client := http.Client{Transport: &http.Transport{DialContext: nw.DialContext, DisableKeepAlives: true}}
	return func(ctx context.Context, token, path string) string {
		r := must.Value(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Address()+"/debug/pprof/"+path, nil))
		r.Header.Set("Authorization", "Bearer "+token)
		response, err := client.Do(r)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		return response.Status + " " + string(must.Value(io.ReadAll(response.Body)))
	}
}

func TestProfiles(t *testing.T) {
	get := profileClient(t, network.System)
	var recordings sync.WaitGroup
	defer recordings.Wait()
	for path, want := range map[string]string{
		"": "200 OK These profiles", "heap?gc=1": "200 OK " + gzipMagic, "goroutine?debug=1": "200 OK goroutine profile",
		"profile?seconds=1": "200 OK " + gzipMagic, "trace?seconds=1": "200 OK go 1.",
		"cmdline": "404", "heap?seconds=1": "400", "heap?debug=yes": "400", "block?seconds=601": "400",
	} {
		if got := get(t.Context(), "wrong", path); !strings.HasPrefix(got, "401") {
			t.Errorf("%s with a wrong token: %.80q", path, got)
		}
		recordings.Go(func() {
			if got := get(t.Context(), "secret", path); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %.80q, want %q", path, got, want)
			}
		})
	}
}

func TestProfilesAreUnavailableWithoutAToken(t *testing.T) {
	const path = "/debug/pprof/heap"
	w := ask(newPort(options(t)), "127.0.0.1:1", path)
	if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), tokenKey) {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
		t.Errorf("http.DefaultServeMux serves %s", pattern)
	}
}

func TestProfileOutlastsTheServerTimeouts(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		get, began := profileClient(t, nw.Client()), time.Now()
		got := get(t.Context(), "secret", "block?seconds=300")
		if !strings.HasPrefix(got, "200 OK "+gzipMagic) || time.Since(began) < 300*time.Second {
			t.Errorf("after %v: %.80q", time.Since(began), got)
		}
	})
}

func TestProfilingEndsWithItsRequest(t *testing.T) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		get, before := profileClient(t, nw.Client()), runtime.SetMutexProfileFraction(-1)
		ctx, cancel := context.WithCancel(t.Context())
		go get(ctx, "secret", "mutex")
		time.Sleep(time.Second)
		if got := get(ctx, "secret", "mutex"); !strings.HasPrefix(got, "409") {
			t.Errorf("second recording: %.80q", got)
		}
		during := runtime.SetMutexProfileFraction(-1)
		cancel()
		time.Sleep(time.Second)
		if after := runtime.SetMutexProfileFraction(-1); during != mutexFraction || after != before {
			t.Errorf("the sampling fraction went from %d to %d and %d", before, during, after)
		}
	})
}
