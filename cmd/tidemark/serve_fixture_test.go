package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func runFixture(t *testing.T, stdin io.Reader, out *lockedBuffer, args string) int {
	return run(t.Context(), &cli.Env{Stdin: stdin, Stdout: out, Stderr: out, Now: time.Now},
		strings.Fields("tidemark serve --stop-on-stdin --listen 127.0.0.1:0 --set tidemark.admin.listener= "+args))
}

func TestFixtureStopsOnInput(t *testing.T) {
	for args, kept := range map[string]int{"--temporary": 0, "--temporary --data new": 0, "--data new": 1} {
		dir := t.TempDir()
		t.Chdir(dir)
		t.Setenv("TMPDIR", dir)
		var out lockedBuffer
		stdin, parent := io.Pipe()
		status := make(chan int, 1)
		go func() { status <- runFixture(t, stdin, &out, args) }()
		eventually.True(t, "startup", func() bool { return strings.Contains(out.String(), "is ready") || len(status) > 0 })
		if found := must.Value(filepath.Glob("*/meta.properties")); len(found) != 1 {
			t.Fatalf("%s: want one log directory, found %q\n%s", args, found, out.String())
		}
		offsets := must.Value(filepath.Glob("*/__consumer_offsets-*"))
		if len(offsets) != 1-kept {
			t.Errorf("%s: the offsets topic has the partitions %q", args, offsets)
		}
		must.Value(io.WriteString(parent, "\n"))
		if got, left := <-status, must.Value(os.ReadDir(".")); got != 0 || len(left) != kept {
			t.Errorf("%s: status %d, and %v is left\n%s", args, got, left, out.String())
		}
	}
}

func TestFixtureDeletesOnlyWhatItCreated(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("TMPDIR", dir)
	must.Succeed(t, os.MkdirAll("old/empty", 0o755))
	must.Succeed(t, os.Symlink("old", "link"))
	must.Succeed(t, os.WriteFile("config", []byte("log.dirs=old\n"), 0o600))
	for args, message := range map[string]string{
		"--data old":                    "already exists",
		"--data old/empty":              "already exists",
		"--data old/new/..":             "already exists",
		"--data link/":                  "already exists",
		"--data config":                 "already exists",
		"--data new,old":                "single directory",
		"--data missing/new":            "cannot create",
		"--data new --set log.dirs=old": "remove --set log.dirs",
		"--read-only old":               "cannot be combined",
		"--check":                       "cannot be combined",
		"--set num.partitions=many":     "Invalid value many",
		"--config config":               "",
	} {
		var out lockedBuffer
		stdin, parent := io.Pipe()
		if message == "" { // in the other cases, the broker could stop before it has found the mistake
			must.Succeed(t, parent.Close())
		}
		status := runFixture(t, stdin, &out, "--temporary "+args)
		must.Succeed(t, parent.Close())
		if (status == 0) != (message == "") || !strings.Contains(out.String(), message) {
			t.Errorf("%s: status %d, want %q in:\n%s", args, status, message, out.String())
		}
		left := append(must.Value(filepath.Glob("*")), must.Value(filepath.Glob("old/*"))...)
		if strings.Join(left, " ") != "config link old old/empty" {
			t.Fatalf("%s left %q", args, left)
		}
	}
}

func TestFixtureKeepsAReplacedDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	dir := must.Value((&serveOptions{data: "data"}).createTemporary())
	must.Succeed(t, os.Remove("data"))
	must.Succeed(t, os.MkdirAll("data/orders-0", 0o755))
	if err := removeTemporary(dir); err == nil || !strings.Contains(err.Error(), "was not deleted") {
		t.Errorf("got %v", err)
	}
	must.Value(os.Stat("data/orders-0"))
}

func TestTestDefaultsAreBelowTheUsersConfigs(t *testing.T) {
	const (
		delay      = "group.initial.rebalance.delay.ms"
		interval   = "group.consumer.assignment.interval.ms"
		partitions = "offsets.topic.num.partitions"
		retention  = "log.initial.task.delay.ms"
	)
	file := filepath.Join(t.TempDir(), "server.properties")
	must.Succeed(t, os.WriteFile(file, []byte(partitions+"=7\n"+delay+"=${env:DELAY}\n"), 0o600))
	for _, c := range []struct {
		o    serveOptions
		want [4]string
	}{
		{serveOptions{stopOnStdin: true}, [4]string{}},
		{serveOptions{testDefaults: true}, [4]string{"0", "0", "1", ""}},
		{serveOptions{temporary: true}, [4]string{"0", "0", "1", "0"}},
		{serveOptions{temporary: true, config: file, set: []string{interval + "=5", retention + "=6"}},
			[4]string{"${env:DELAY}", "5", "7", "6"}},
		{serveOptions{temporary: true, set: []string{"group.consumer.min.assignment.interval.ms=500"}},
			[4]string{"0", "", "1", "0"}},
	} {
		options := broker.Options{Properties: must.Value(c.o.settings()).properties}
		c.o.adaptToTests(&options)
		props := options.Properties
		if got := [4]string{props[delay], props[interval], props[partitions], props[retention]}; got != c.want {
			t.Errorf("%+v: got %q, want %q", c.o, got, c.want)
		}
		if (options.FS == vfs.Unsynced()) != c.o.temporary || options.ForTests == c.o.stopOnStdin {
			t.Errorf("%+v: the file system is %+v, and ForTests is %t", c.o, options.FS, options.ForTests)
		}
	}
}
