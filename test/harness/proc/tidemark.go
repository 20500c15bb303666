package proc

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"tidemark/test/harness/repo"
)

// BinaryEnv is the environment variable that names a tidemark binary to test instead of one built from the tree.
const BinaryEnv = "TIDEMARK_BINARY"

// Tidemark returns the path of the tidemark binary. It has the race detector if the test has it.
func Tidemark(t testing.TB) string {
	t.Helper()
	if path := os.Getenv(BinaryEnv); path != "" {
		return path
	}
	path, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var buildOnce = sync.OnceValues(build)

// build brings the binary up to date. All test packages share one file, and the go command links it only if the source
// has changed.
func build() (path string, err error) {
	dir, cgo := repo.Path("bin/test"), "CGO_ENABLED=0"
	if raceDetector {
		dir, cgo = repo.Path("bin/race"), "CGO_ENABLED=1"
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("lock %s: %w", dir, err)
	}
	path = filepath.Join(dir, "tidemark")
	// Without debug information (-w), linking takes half as long.
	cmd := exec.Command("go", "build", "-ldflags=-w", fmt.Sprint("-race=", raceDetector), "-o", path, "./cmd/tidemark")
	cmd.Dir, cmd.Env = repo.Path("."), append(os.Environ(), cgo)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	return path, nil
}
