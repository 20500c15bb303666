//go:build dist && linux

// Package guest runs what "make dist" has built under QEMU: the deb, the image and the chart in a Debian guest with
// real systemd, Docker and kubelet, and the ARM64 binary on an emulated processor. Run it as root on x86-64, with
// "make test-full PART=guest".
package guest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/must"
	"tidemark/test/harness/repo"
)

// timeout only ends a hang. The harness's usual limit is too short for an emulated machine.
const timeout = 15 * time.Minute

// try runs a program on the host, and returns its trimmed standard output. An error includes all of its output.
func try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Minute
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try(args...)
	must.Succeed(t, err)
	return out
}

// await repeats an attempt until it succeeds. The pause leaves the guest's only processor to the programs under test.
func await(t *testing.T, attempt func() error) {
	t.Helper()
	began := time.Now()
	for err := attempt(); err != nil; err = attempt() {
		if time.Since(began) > timeout {
			t.Fatalf("gave up after %v: %v", timeout, err)
		}
		time.Sleep(2 * time.Second)
	}
}

// step runs a subtest that later ones depend on.
func step(t *testing.T, name string, f func(*testing.T)) {
	if !t.Run(name, f) {
		t.FailNow()
	}
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

func equal(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must.Succeed(t, err)
	return string(data)
}

// example returns the code block of a guide that contains the text. Of a console session, it returns the commands.
func example(t *testing.T, guide, text string) string {
	t.Helper()
	for i, part := range strings.Split(read(t, repo.Path("doc/guides/"+guide)), "```") {
		var blocks []string
		switch language, code, _ := strings.Cut(part, "\n"); {
		case i%2 == 0:
			for paragraph := range strings.SplitSeq(part, "\n\n") {
				blocks = append(blocks, linesAfter("    ", paragraph))
			}
		case language == "console":
			blocks = []string{linesAfter("$ ", strings.ReplaceAll(code, "\\\n", ""))}
		default:
			blocks = []string{code}
		}
		for _, block := range blocks {
			if strings.Contains(block, text) {
				return block
			}
		}
	}
	t.Fatalf("%s has no example with %q", guide, text)
	return ""
}

// linesAfter returns the lines that have a prefix, without it.
func linesAfter(prefix, text string) string {
	var kept strings.Builder
	for line := range strings.SplitSeq(text, "\n") {
		if rest, found := strings.CutPrefix(line, prefix); found {
			kept.WriteString(rest + "\n")
		}
	}
	return kept.String()
}
