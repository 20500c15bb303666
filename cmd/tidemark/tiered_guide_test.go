//go:build oracle

package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

// TestTieredGuide runs the commands of doc/guides/tiered-storage.md against rclone.
func TestTieredGuide(t *testing.T) {
	page, err := os.ReadFile("../../doc/guides/tiered-storage.md")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	ports, store := proc.FreePorts(t, 2), s3test.Rclone(t, t.TempDir())
	text := strings.NewReplacer("127.0.0.1:9092", fmt.Sprint("127.0.0.1:", ports[0]), "http://127.0.0.1:9000", store.URL,
		"=tester", "="+s3test.AccessKey, "=not-a-secret", "="+s3test.SecretKey, "\\\n", "").Replace(string(page))
	settings := regexp.MustCompile("(?s)```properties\n(.*?)```").FindStringSubmatch(text)[1]
	if err := os.WriteFile("server.properties", []byte(settings+"tidemark.admin.listener=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	steps := regexp.MustCompile("(?m)^\\$ (?:printf '(.*)' \\| )?(.*)\n((?:[^$`].*\n)*)").FindAllStringSubmatch(text, -1)
	if len(steps) < 13 {
		t.Fatalf("found only %d commands", len(steps))
	}
	stop := func() {}
	defer func() { stop() }()
	for _, step := range steps {
		input, args, want := strings.ReplaceAll(step[1], `\n`, "\n"), strings.Fields(step[2]), step[3]
		try := func() error {
			var out lockedBuffer
			env := &cli.Env{Stdin: strings.NewReader(input), Stdout: &out, Stderr: &out, Now: time.Now}
			if status := run(t.Context(), env, args); status != 0 || !shortensTo(out.String(), want) {
				return fmt.Errorf("%s\nstatus %d, got:\n%swant:\n%s", step[2], status, out.String(), want)
			}
			return nil
		}
		switch {
		case args[0] == "kill":
			stop()
		case args[len(args)-1] == "&":
			moveController(t, args[3], ports[1])
			stop = serveUntilStopped(t, args[:len(args)-1])
		case args[1] == "kafka-get-offsets":
			eventually.NoError(t, try)
		default:
			if err := try(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// moveController replaces the port that a restore gives the controller, which another test may have.
func moveController(t *testing.T, file string, port int) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(strings.ReplaceAll(string(text), ":9093\n", fmt.Sprint(":", port, "\n"))), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func serveUntilStopped(t *testing.T, args []string) (stop func()) {
	var out lockedBuffer
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(running.Wait)
	running.Go(func() { run(ctx, &cli.Env{Stdout: &out, Stderr: &out, Now: time.Now}, args) })
	eventually.NoError(t, func() error {
		if !strings.Contains(out.String(), "tidemark is ready") {
			return fmt.Errorf("the node has printed:\n%s", out.String())
		}
		return nil
	})
	return func() {
		cancel()
		running.Wait()
	}
}
