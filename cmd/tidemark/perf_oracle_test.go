//go:build oracle

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// digits are what differs from one measurement to the next.
var digits = regexp.MustCompile(`\d+|NaN|Infinity`)

// TestPerfTools runs Kafka's perf tools and their copies against both servers. The numbers are left out.
func TestPerfTools(t *testing.T) {
	kafka := oracle.Get(t, oracle.Version)
	theirs, ours := pair.Start(t, nil)
	file := filepath.Join(t.TempDir(), "payloads")
	if err := os.WriteFile(file, []byte("\none, two\n\nthree\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, s := range []*pair.Server{theirs, ours} {
		kafka.MustTool(t, "kafka-topics", "--bootstrap-server", s.Addr, "--create", "--topic", "t")
		for _, entry := range script(t, "perf.tsv", s.Addr) {
			line := entry[0]
			if s == ours && !strings.Contains(line, s.Addr) {
				continue // it asks no server
			}
			text := strings.ReplaceAll(line, "FILE", file)
			args := strings.Fields(text)
			want := blurredPerf(kafka.Tool(t, args[0], args[1:]...))
			out, errs, status := call(t, "", args...)
			if d := cmp.Diff(want, blurredPerf(proc.Result{Stdout: out, Stderr: errs, Exit: status})); d != "" {
				t.Errorf("%s\nboth tools on %s (-Kafka's +Tidemark's):\n%s", line, s.Name, d)
			}
		}
	}
	samePayloads(t, kafka, ours.Addr)
	sameMetrics(t, kafka, ours.Addr)
}

func blurredPerf(r proc.Result) shown {
	lines := func(text string) (all []string) {
		for _, line := range normal(text) {
			if strings.Contains(line, "Got error produce response") { // a transaction that waits for the one before
				continue
			}
			all = append(all, strings.Join(strings.Fields(digits.ReplaceAllString(line, "N")), " "))
		}
		return all
	}
	return shown{lines(r.Stdout), lines(r.Stderr), r.Exit}
}

// samePayloads holds the records of both tools against each other: payloads are drawn alike.
func samePayloads(t *testing.T, kafka *oracle.Kafka, addr string) {
	t.Helper()
	for i, how := range []string{"--record-size 33", "--payload-monotonic"} {
		var read [2]string
		for j, topic := range []string{"theirs", "ours"} {
			topic += string(rune('0' + i))
			kafka.MustTool(t, "kafka-topics", "--bootstrap-server", addr, "--create", "--topic", topic)
			args := append([]string{"--bootstrap-server", addr, "--topic", topic, "--num-records", "50", "--throughput", "-1"},
				strings.Fields(how)...)
			if j == 0 {
				kafka.MustTool(t, "kafka-producer-perf-test", args...)
			} else if _, errs, status := call(t, "", append([]string{"kafka-producer-perf-test"}, args...)...); status != 0 {
				t.Fatal(errs)
			}
			read[j], _, _ = call(t, "", "kafka-console-consumer", "--bootstrap-server", addr, "--topic", topic,
				"--from-beginning", "--max-messages", "50")
		}
		if d := cmp.Diff(read[0], read[1]); d != "" || read[0] == "" {
			t.Errorf("%s: records (-Kafka's +Tidemark's):\n%s", how, d)
		}
	}
}

// sameMetrics checks that every metric that is printed is one of Kafka's, in Kafka's form.
func sameMetrics(t *testing.T, kafka *oracle.Kafka, addr string) {
	t.Helper()
	for _, line := range []string{
		"kafka-producer-perf-test --topic t --num-records 20 --throughput -1 --record-size 10 --print-metrics",
		"kafka-consumer-perf-test --topic t --num-records 20 --print-metrics",
	} {
		args := append(strings.Fields(line), "--bootstrap-server", addr)
		theirs := blurredPerf(kafka.Tool(t, args[0], args[1:]...)).Out
		out, _, _ := call(t, "", args...)
		ours := blurredPerf(proc.Result{Stdout: out}).Out
		if len(ours) < 10 {
			t.Errorf("%s: only %q", line, ours)
		}
		for _, one := range ours {
			// Kafka records a latency after the callbacks, so its tool may still print NaN.
			if !slices.Contains(theirs, one) && !slices.Contains(theirs, strings.TrimSuffix(one, ".N")) {
				t.Errorf("%s: Kafka's tool does not print %q", line, one)
			}
		}
	}
}
