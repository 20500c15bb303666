//go:build oracle

package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/must"
)

// goProgram is built once for all tests.
var goProgram struct {
	once sync.Once
	path string
	err  error
}

// goClient is a client of the module in the directory go.
func goClient(library string) func(t *testing.T, addr string) *exec.Cmd {
	return func(t *testing.T, addr string) *exec.Cmd {
		t.Helper()
		goProgram.once.Do(func() {
			goProgram.path = filepath.Join(clients.CacheDir(t), "go-clients")
			build := exec.Command("go", "build", "-o", goProgram.path, ".")
			build.Dir = "go"
			if out, err := build.CombinedOutput(); err != nil {
				goProgram.err = fmt.Errorf("go build: %w\n%s", err, out)
			}
		})
		if goProgram.err != nil {
			t.Fatal(goProgram.err)
		}
		return exec.Command(goProgram.path, library, addr)
	}
}

// systemPythonClient is like pythonClient, but runs the system's Python, because PyPI has no Linux binaries with
// Kerberos. It needs Debian's python3-gssapi, python3-confluent-kafka and libsasl2-modules-gssapi-mit. kafka-python is
// still the pinned version.
func systemPythonClient(module string) func(t *testing.T, addr string) *exec.Cmd {
	return func(t *testing.T, addr string) *exec.Cmd {
		t.Helper()
		cmd := exec.Command("/usr/bin/python3", clients.Python(module)(t, addr).Args[1:]...)
		pinned, _ := filepath.Glob(filepath.Join(clients.CacheDir(t), "python", "lib", "*", "site-packages", "kafka"))
		if len(pinned) != 1 {
			t.Fatalf("want one installation of kafka-python, found %q", pinned)
		}
		path := t.TempDir()
		must.Succeed(t, os.Symlink(pinned[0], filepath.Join(path, "kafka")))
		cmd.Env = append(os.Environ(), "PYTHONPATH="+path)
		return cmd
	}
}

// nodeClient is KafkaJS, whose program is in the directory node.
func nodeClient(t *testing.T, addr string) *exec.Cmd {
	t.Helper()
	dir := filepath.Join(clients.CacheDir(t), "node")
	var key []byte
	must.Succeed(t, os.MkdirAll(dir, 0o755))
	for _, name := range []string{"package.json", "package-lock.json"} {
		b, err := os.ReadFile(filepath.Join("node", name))
		must.Succeed(t, err)
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), b, 0o644))
		key = append(key, b...)
	}
	clients.Install(t, dir, string(key),
		exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefix", dir))
	cmd := exec.Command("node", filepath.Join("node", "driver.js"), addr)
	cmd.Env = append(os.Environ(), "MODULES="+dir, "KAFKAJS_NO_PARTITIONER_WARNING=1")
	return cmd
}

// rustClient is Confluent's Rust client, whose program is in the directory rust.
func rustClient(t *testing.T, addr string) *exec.Cmd {
	t.Helper()
	dir := filepath.Join(clients.CacheDir(t), "rust")
	build := exec.Command("env", "PATH="+os.Getenv("PATH")+":"+must.Value(os.UserCacheDir())+"/tidemark-rust/bin",
		"cargo", "build", "--quiet", "--target-dir", dir)
	build.Dir = "rust"
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("cargo build, which needs Rust 1.95 (see .ci/install): %v\n%s", err, out)
	}
	return exec.Command(filepath.Join(dir, "debug", "driver"), addr)
}
