//go:build linux && oracle

package overload

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// startProfile records the target's CPU profile for the length of a load, if the flags ask for it.
func (r *run) startProfile(t *testing.T) (wait func()) {
	if *profilesFlag == "" || r.target.Program != cluster.Go {
		return func() {}
	}
	file := profileFile(t, "cpu.pprof")
	done := make(chan error, 1)
	go func() {
		status, body, err := r.target.Get(t.Context(), fmt.Sprint("/debug/pprof/profile?seconds=", loadTime.Seconds()))
		switch {
		case err != nil:
			done <- err
		case status != http.StatusOK:
			done <- fmt.Errorf("status %d: %s", status, body)
		default:
			done <- os.WriteFile(file, []byte(body), 0o644)
		}
	}()
	return func() {
		if err := <-done; err != nil {
			t.Logf("cannot record a profile: %v", err) // the admin port is overloaded too
		}
	}
}

func (c *limitedCluster) saveLogs(t *testing.T) {
	if *profilesFlag == "" {
		return
	}
	for _, n := range c.Nodes() {
		must.Succeed(t, os.WriteFile(profileFile(t, n.Name+".log"), []byte(n.History()), 0o644))
	}
}

func profileFile(t *testing.T, suffix string) string {
	must.Succeed(t, os.MkdirAll(*profilesFlag, 0o755))
	_, subtests, _ := strings.Cut(t.Name(), "/")
	return filepath.Join(*profilesFlag, strings.ReplaceAll(subtests, "/", "-")+"-"+suffix)
}
