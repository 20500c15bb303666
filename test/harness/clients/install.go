package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/repo"
)

// CacheDir returns the directory in which client libraries are installed.
func CacheDir(t *testing.T) string {
	t.Helper()
	base, err := os.UserCacheDir()
	must.Succeed(t, err)
	dir := filepath.Join(base, "tidemark", "clients")
	must.Succeed(t, os.MkdirAll(dir, 0o755))
	return dir
}

// Install runs a command that fills a directory of the cache, unless it has been done for the same key before.
func Install(t *testing.T, dir, key string, commands ...*exec.Cmd) {
	t.Helper()
	mark := filepath.Join(dir, ".installed")
	if b, err := os.ReadFile(mark); err == nil && string(b) == key {
		return
	}
	for _, cmd := range commands {
		for tries := 1; ; tries++ { // a registry may fail for a moment
			out, err := exec.Command(cmd.Args[0], cmd.Args[1:]...).CombinedOutput()
			if err == nil {
				break
			}
			if tries == 3 {
				t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
			}
		}
	}
	must.Succeed(t, os.WriteFile(mark, []byte(key), 0o644))
}

// Python is a client whose module is in the directory python.
func Python(module string) func(t *testing.T, addr string) *exec.Cmd {
	return func(t *testing.T, addr string) *exec.Cmd {
		t.Helper()
		return exec.Command(PythonInterpreter(t), "-B", repo.Path("test/harness/clients/python/driver.py"), module, addr)
	}
}

// PythonInterpreter returns the path of a Python that has the clients installed.
func PythonInterpreter(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(CacheDir(t), "python")
	python := filepath.Join(dir, "bin", "python")
	requirements := repo.Path("test/harness/clients/python/requirements.txt")
	key, err := os.ReadFile(requirements)
	must.Succeed(t, err)
	Install(t, dir, string(key), exec.Command("python3", "-m", "venv", "--clear", dir),
		exec.Command(python, "-m", "pip", "install", "--quiet", "--no-deps", "-r", requirements))
	return python
}

// Java is Kafka's own client, whose program is in the directory java: it is compiled as it starts.
func Java(t *testing.T, addr string) *exec.Cmd {
	t.Helper()
	source := repo.Path("test/harness/clients/java/Driver.java")
	cmd := oracle.Get(t, oracle.Version).PlainTool("com.sun.tools.javac.launcher.SourceLauncher", source, addr)
	cmd.Args = slices.Insert(cmd.Args, 1, "-XX:TieredStopAtLevel=1") // the run is too short to gain from more
	return cmd
}
