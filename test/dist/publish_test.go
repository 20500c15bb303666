//go:build dist && linux

package dist

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
)

// registries stands in for a Python index, an npm registry and an OCI registry, and notes what they receive.
type registries struct {
	mu       sync.Mutex
	received strings.Builder
	manifest []byte // helm reads it back to tag it
}

func (s *registries) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // a broken upload fails its client
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.Method == http.MethodGet && s.manifest != nil && strings.Contains(r.URL.Path, "/manifests/"):
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		_, _ = w.Write(s.manifest)
	case r.Method == http.MethodGet || r.Method == http.MethodHead:
		http.NotFound(w, r)
	case strings.HasSuffix(r.URL.Path, "/blobs/uploads/"):
		w.Header().Set("Location", r.URL.Path+"1")
		w.WriteHeader(http.StatusAccepted)
	default:
		if err := s.validate(r, body); err != nil {
			http.Error(w, fmt.Sprintf(`{"error":%q}`, err), http.StatusBadRequest)
			return
		}
		if strings.Contains(r.URL.Path, "/manifests/") {
			s.manifest = body
		}
		fmt.Fprintf(&s.received, "%s %s %.8000s\n", r.Method, r.URL.Path, body)
		w.Header().Set("Docker-Content-Digest", fmt.Sprintf("sha256:%x", sha256.Sum256(body)))
		w.WriteHeader(http.StatusCreated)
	}
}

const sourceRepository = "https://example.org/team/tidemark"

func (s *registries) validate(r *http.Request, body []byte) error {
	switch {
	case strings.HasPrefix(r.URL.Path, "/v2/denied/"):
		return errors.New("no permission to push")
	case strings.HasPrefix(r.URL.Path, "/python/"):
		return checkPyPIUpload(r, body)
	case !strings.HasPrefix(r.URL.Path, "/npm/"):
		return nil
	case strings.Contains(s.received.String(), "PUT /npm/"):
		return errors.New("this version is already published")
	}
	return checkNPMUpload(body, sourceRepository)
}

func (s *registries) uploads() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received.String()
}

func TestPublish(t *testing.T) {
	t.Parallel()
	const version = "1.2.3-rc.1"
	out, home, stand := t.TempDir(), t.TempDir(), &registries{}
	checkout := place{dir: top(t, ".")}
	checkout.run(t, "bin/dist", "-only", "wheel,npm,chart", "-version", version, "-out", out,
		"-repository", sourceRepository)
	checkout.run(t, "make", "bin/_tools/python/installed")
	server := httptest.NewServer(stand)
	defer server.Close()
	host := server.Listener.Addr().String()
	cache, err := os.UserCacheDir()
	check(t, err)
	write(t, home+"/npmrc", "//"+host+"/npm/:_authToken=test\n", 0o600)
	// The stand-in has no certificate, and helm has only a flag for that.
	write(t, home+"/bin/helm", "#!/bin/sh\nPATH=${PATH#*:} exec helm \"$@\" --plain-http\n", 0o755)
	nowhere := project{place: checkout}.with(quietNode...).with("PYPI=", "NPM=", "CHARTS=", "UV_PUBLISH_TOKEN=test",
		"npm_config_userconfig="+home+"/npmrc", "npm_config_cache="+home, "HELM_CONFIG_HOME="+home, "DOCKER_CONFIG="+home,
		"PATH="+strings.Join([]string{home + "/bin", top(t, "bin/_tools/python/bin"), os.Getenv("PATH"),
			cache + "/tidemark-kubernetes/bin"}, ":"))
	all := nowhere.with("PYPI="+server.URL+"/python/", "NPM="+server.URL+"/npm/", "CHARTS=oci://"+host+"/charts")

	contains(t, nowhere.fail(t, "packaging/publish", version, out), "at least one destination")
	contains(t, all.fail(t, "packaging/publish", "", out), "give the version of a release")
	contains(t, all.fail(t, "packaging/publish", "1.2.3+1.abc", out), "give the version of a release")
	contains(t, all.fail(t, "packaging/publish", "1.2.4", out), "does not hold exactly the release 1.2.4")
	contains(t, all.with("CHARTS="+server.URL+"/charts").fail(t, "packaging/publish", version, out), "oci:// address")
	contains(t, all.with("IMAGE="+host+"/charts/tidemark").fail(t, "packaging/publish", version, out),
		"could replace the image")
	chart := read(t, out+"/tidemark-chart.tgz")
	write(t, out+"/tidemark-chart.tgz", "other", 0o644)
	contains(t, all.fail(t, "packaging/publish", version, out), "has changed since it was built")
	write(t, out+"/tidemark-chart.tgz", chart, 0o644)
	equal(t, "uploads of refused releases", stand.uploads(), "")

	// A failed run must not use up the version.
	all.with("PYPI=", "CHARTS=oci://"+host+"/denied/charts").fail(t, "packaging/publish", version, out)
	all.run(t, "packaging/publish", "v"+version, out)
	equal(t, "wheels", fmt.Sprint(strings.Count(stand.uploads(), `filename="tidemark_kafka-1.2.3rc1-py3-none-`)), "4")
	contains(t, stand.uploads(), "PUT /npm/tidemark-kafka ", `"dist-tags":{"next":"`+version+`"}`,
		"PUT /v2/charts/tidemark/manifests/"+version)
}
