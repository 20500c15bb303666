// Package release provides the binaries of earlier Tidemark releases, and the messages that their nodes exchange.
package release

import (
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"tidemark/test/harness/repo"
)

// Previous is the commit of the last release, the only one from which a rolling upgrade is supported.
const Previous = "b08b83fb"

// building lets parallel tests find a release in the build cache, instead of compiling it side by side.
var building sync.Mutex

// Binary builds the tidemark binary of a commit and returns its path.
func Binary(t testing.TB, commit string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	dir := t.TempDir()
	run := func(failure, program string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("release %s: %s: %v\n%s", commit, failure, err, out)
		}
	}
	archive, binary := filepath.Join(dir, "source.tar"), filepath.Join(dir, "tidemark")
	run("this test needs the full history (git fetch --unshallow)",
		"git", "-C", repo.Path("."), "archive", "-o", archive, commit)
	run("unpack the source", "tar", "-xf", archive)
	// With -trimpath, the build cache does not depend on the temporary directory.
	run("build", "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-w", "-o", binary, "./cmd/tidemark")
	return binary
}
