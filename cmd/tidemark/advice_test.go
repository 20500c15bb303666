package main

import (
	"io/fs"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/eventually"
	"tidemark/tidemarktest"
)

func TestAdviceAfterFailedStart(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct{ line, want, wrong string }{
		{"--listen TAKEN", "another --listen", "admin"},
		{"--listen 127.0.0.1", "HOST:PORT", "PLAINTEXT"},
		{"--listen PLAINTEXT://127.0.0.1:0", "HOST:PORT", "security protocol"},
		{"--data DIR,DIR/", "lists this directory twice", "stop it"},
		{"--set tidemark.admin.listener=TAKEN", "set tidemark.admin.listener", "--listen"},
		{"--set tidemark.admin.listener=nine", "set tidemark.admin.listener", "--listen"},
		{"server.properties", "--config", "--listen"},
	} {
		dir := t.TempDir()
		line := strings.NewReplacer("DIR", dir, "TAKEN", taken.Addr().String()).Replace(
			"serve --log-level error --data DIR --listen 127.0.0.1:0 --set tidemark.admin.listener= " + c.line)
		out, status := callJoined(t, strings.Fields(line)...)
		if status != 1 || !strings.Contains(out, c.want) || strings.Contains(out, c.wrong) {
			t.Errorf("%s: status %d\n%s", c.line, status, out)
		}
		if _, err := os.Stat(dir + "/meta.properties"); err == nil {
			t.Errorf("%s: the failed start made a cluster", c.line)
		}
	}
}

func TestAdviceWithoutPermissions(t *testing.T) {
	dir := t.TempDir()
	mustWrite(t, dir+"/meta.properties", nil)
	for data, readable := range map[string]bool{dir: true, dir + "/new/data": false} {
		advice := startAdvice(&fs.PathError{Path: data + "/.lock", Err: syscall.EACCES}, false, []string{data})
		if !strings.HasPrefix(advice, dir+" belongs to user") || strings.Contains(advice, "--read-only") != readable {
			t.Errorf("%s: %s", data, advice)
		}
	}
}

func TestOddLogDirs(t *testing.T) {
	for dirs, want := range map[string]int{
		"~/a": 1, "$HOME/a,${HOME}/b": 2, `"a"`: 1, "a;b": 1, "C:kafkadata": 1, "/a # b": 1, "/cafÃ©": 1,
		"/a, /b~": 0, "/café": 0, "${env:DATA}": 0,
	} {
		if got := cli.LogDirWarnings(map[string]string{"log.dirs": dirs}); len(got) != want {
			t.Errorf("%s: got %q", dirs, got)
		}
	}
}

func TestDidYouMean(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	if err := b.CreateTopic(t.Context(), "orders", 1, nil); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"kafka-topics.sh --describe --topic Orders":                       "topic orders",
		"kafka-get-offsets --topic order":                                 "topic orders",
		"kafka-configs --alter --topic odrers --add-config segment.ms=9":  "topic orders",
		"kafka-configs --alter --topic orders --add-config retention.m=1": "retention.ms",
		"kafka-topics --create --topic a --config log.retention.ms=1":     "retention.ms",
		"kafka-console-producer --topic a --reader-property parse_key=1":  "parse.key",

		"kafka-configs --describe --topic ordres":                                              "topic orders",
		"kafka-configs --alter --broker-defaults --add-config retention.ms=9":                  "log.retention.ms",
		"kafka-leader-election --election-type preferred --topic ordres --partition 0":         "topic orders",
		"kafka-consumer-groups --group g --reset-offsets --to-latest --dry-run --topic ordres": "topic orders",
		"kafka-streams-application-reset --application-id a --input-topics ordres":             "topic orders",
	} {
		out, _ := callJoined(t, strings.Fields(line+" --bootstrap-server "+b.Addr())...)
		if !strings.Contains(out, "did you mean "+want) {
			t.Errorf("%s:\n%s", line, out)
		}
	}
	for line, want := range map[string]string{
		"kafka-configs --alter --broker-logger 1 --add-config kafka.authorizer.logger=DEBUG": "loggers root, tidemark.api",
		"kafka-topics --alter --topic orders --partitions 9 --replica-assignment 1":          "only 0 assignment(s)",
	} {
		out, status := callJoined(t, strings.Fields(line+" --bootstrap-server "+b.Addr())...)
		if status != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: status %d\n%s", line, status, out)
		}
	}
	for topic, want := range map[string]string{"ordres": "did you mean topic orders", "orders": "without a slash"} {
		plan := t.TempDir() + "/plan.json"
		mustWrite(t, plan, []byte(`{"partitions":[{"topic":"`+topic+`","partition":0,"replicas":[1],"log_dirs":["d/"]}]}`))
		out, _ := callJoined(t, "kafka-reassign-partitions", "--bootstrap-server", b.Addr(), "--execute",
			"--reassignment-json-file", plan)
		if !strings.Contains(out, want) {
			t.Errorf("want %q in:\n%s", want, out)
		}
	}
	for typed, meant := range map[string]string{"topics": "kafka-topics", "verify": "log", "start": "serve"} {
		if out, _ := callJoined(t, typed); !strings.Contains(out, "\t"+meant+"\n") {
			t.Errorf("%s:\n%s", typed, out)
		}
	}
	if out, status := callJoined(t, "-v"); status != 0 || !strings.Contains(out, "Kafka 4.") {
		t.Errorf("-v: status %d, %s", status, out)
	}
}

func TestStartNamesTheAdminPort(t *testing.T) {
	var log lockedBuffer
	tidemarktest.Start(t, tidemarktest.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Config: map[string]string{"tidemark.admin.listener": "127.0.0.1:0"}})
	if !strings.Contains(log.String(), `"admin port is open" address=127.0.0.1:`) {
		t.Errorf("got:\n%s", log.String())
	}
}

func TestSlowLookupLogNeedsNoRestart(t *testing.T) {
	var log lockedBuffer
	b := tidemarktest.Start(t, tidemarktest.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Config: map[string]string{"tidemark.lookup.slow.ms": "-1"}})
	expect := func(want int, line string) {
		t.Helper()
		if out, status := callJoined(t, strings.Fields(line+" --bootstrap-server "+b.Addr())...); status != want {
			t.Fatalf("%s: status %d\n%s", line, status, out)
		}
	}
	const set = "kafka-configs --alter --broker-defaults --add-config tidemark.lookup.slow.ms="
	expect(0, "kafka-topics --create --topic a")
	expect(1, set+"soon")
	expect(0, set+"0")
	eventually.True(t, "a lookup is logged", func() bool {
		expect(0, "kafka-get-offsets --topic a --time 1")
		return strings.Contains(log.String(), "slow timestamp lookup")
	})
}
