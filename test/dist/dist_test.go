//go:build dist && linux

// Package dist tests what "make dist" has built, and the procedures in the documents on installing, upgrading and
// backing up. Run it as root with "make test-full PART=packages". Packages are installed only in scratch directories.
package dist

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

const (
	hostArchive = "tidemark-linux-" + runtime.GOARCH + ".tar.gz"
	hostPackage = "tidemark-" + runtime.GOARCH
)

// platforms returns those that "make dist" was asked for: all four, or with DISTFLAGS=-host this machine's.
func platforms() []string {
	if slices.Contains(strings.Fields(os.Getenv("DISTFLAGS")), "-host") {
		return []string{"linux-" + runtime.GOARCH}
	}
	return []string{"linux-amd64", "linux-arm64", "darwin-amd64", "darwin-arm64"}
}

// architectures returns those of the Linux platforms.
func architectures() (all []string) {
	for _, platform := range platforms() {
		if arch, ok := strings.CutPrefix(platform, "linux-"); ok {
			all = append(all, arch)
		}
	}
	return all
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// top returns the absolute path of a file in the checkout.
func top(t testing.TB, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("../..", name))
	check(t, err)
	return path
}

func artefact(t *testing.T, name string) string {
	t.Helper()
	path := top(t, "dist/"+name)
	if !exists(path) {
		t.Fatalf("%s is missing; run make dist", path)
	}
	return path
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func read(t testing.TB, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

func write(t testing.TB, path, text string, mode os.FileMode) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), mode))
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%.3000s", part, text)
		}
	}
}

func equal(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s:\n%s\nwant:\n%s", what, got, want)
	}
}

// place is a working directory with additions to the environment.
type place struct {
	dir string
	env []string
}

func (p place) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = p.dir
	cmd.Env = append(cmd.Environ(), p.env...)
	return cmd
}

// run runs a command that must succeed and returns its trimmed standard output.
func (p place) run(t testing.TB, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := p.command(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// fail runs a command that must fail and returns all its output.
func (p place) fail(t *testing.T, args ...string) string {
	t.Helper()
	out, err := p.command(args...).CombinedOutput()
	if err == nil {
		t.Fatalf("%q succeeded:\n%s", args, out)
	}
	return string(out)
}

func run(t testing.TB, args ...string) string {
	t.Helper()
	return place{}.run(t, args...)
}

func untar(t *testing.T, archive string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "tar", "-xpf", archive, "-C", dir)
	return dir
}

func releasedBinary(t *testing.T) string {
	t.Helper()
	return untar(t, artefact(t, hostArchive)) + "/tidemark/bin/tidemark"
}

// releasedVersion returns the semantic version of the release, without "v".
func releasedVersion(t *testing.T) string {
	t.Helper()
	version := run(t, "dpkg-deb", "--field", artefact(t, hostPackage+".deb"), "Version")
	return strings.Replace(strings.TrimSuffix(version, "-1"), "~", "-", 1)
}

// quickFlags returns GOFLAGS for a module that no other build shares packages with. Without inlining and debug data,
// compiling it takes less than half the time. Its dependencies keep make's flags, so they come from the cache.
func quickFlags(module string) string {
	return "GOFLAGS=" + os.Getenv("GOFLAGS") + " -trimpath -modcacherw -ldflags=-w '-gcflags=" + module +
		"/...=-l -dwarf=false'"
}

// copyCheckout clones the checkout with its uncommitted changes. The copied files get new times and private modes.
func copyCheckout(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy")
	run(t, "git", "clone", "--quiet", "--no-checkout", top(t, "."), dir)
	run(t, "git", "-C", dir, "reset", "--quiet")
	names := run(t, "git", "-C", top(t, "."), "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	for name := range strings.SplitSeq(names, "\x00") {
		if info, err := os.Stat(top(t, name)); err == nil && !info.IsDir() {
			write(t, filepath.Join(dir, name), read(t, top(t, name)), info.Mode()&0o700)
		}
	}
	return dir
}
