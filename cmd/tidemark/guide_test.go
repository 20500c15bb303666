package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/manual"
	"tidemark/tidemarktest"
)

var guideNow = time.Date(2026, 9, 25, 9, 0, 0, 0, time.UTC)

// guideData makes the log directory of the guide. Topic orders is healthy; clicks has large batches and a wrong clock.
func guideData(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir, Config: map[string]string{
		"log.initial.task.delay.ms": "3600000", "log.message.timestamp.after.max.ms": "9223372036854775807"}})
	for topic, partitions := range map[string]int32{"orders": 2, "clicks": 1} {
		configs := map[string]string{"segment.bytes": "1048576", "retention.ms": "604800000"}
		if err := b.CreateTopic(t.Context(), topic, partitions, configs); err != nil {
			t.Fatal(err)
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 20 {
		order := &kgo.Record{Topic: "orders", Partition: int32(i % 2), Key: fmt.Append(nil, "order-", i),
			Value: []byte("paid"), Timestamp: guideNow.Add(time.Duration(7*i-20*60) * time.Minute)}
		click := &kgo.Record{Topic: "clicks", Value: make([]byte, 300<<10), Timestamp: guideNow.AddDate(0, 0, i-19)}
		if i == 0 {
			click.Timestamp = guideNow.AddDate(0, 0, 300)
		}
		if err := client.ProduceSync(t.Context(), order, click).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestGuide runs the commands of the guides that inspect files, and compares their output.
func TestGuide(t *testing.T) {
	guide := manual.Read(t, "doc/guides/troubleshoot.md") + manual.Read(t, "doc/guides/disk-full.md") +
		manual.Under(t, "doc/guides/find-records.md", "## Search the files of a broker") +
		manual.Read(t, "doc/guides/corruption.md")
	live, backup := guideData(t), t.TempDir()
	if os.CopyFS(backup, os.DirFS(live)) != nil || os.RemoveAll(backup+"/orders-1") != nil ||
		os.Remove(backup+"/orders-0/00000000000000000000.timeindex") != nil {
		t.Fatal("cannot make the broken copy")
	}
	paths := strings.NewReplacer("/var/lib/kafka", live, "/backup/kafka", backup, "report.html", t.TempDir()+"/r.html")
	examples := regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`].*\n)*)").FindAllStringSubmatch(guide, -1)
	if len(examples) < 10 {
		t.Fatalf("found only %d commands", len(examples))
	}
	for _, example := range examples {
		line := strings.Replace(paths.Replace(example[1]), "tidemark log ", "tidemark log --zone UTC ", 1)
		args, err := splitWords(strings.ReplaceAll(line, `"`, "'"))
		if err != nil {
			t.Fatal(err)
		}
		var out lockedBuffer
		status := run(t.Context(), &cli.Env{Stdout: &out, Stderr: &out, Now: func() time.Time { return guideNow }}, args)
		if status > 1 || !manual.Matches(out.String(), paths.Replace(example[2])) {
			t.Errorf("%s: status %d, got:\n%s", example[1], status, out.String())
		}
	}
}

func TestLogArgumentsAsPeopleTypeThem(t *testing.T) {
	dir := guideData(t)
	for line, want := range map[string]string{
		"find --topic orders --time latest":              `"order-19"  value "paid"  (the end offset is 10)`,
		"find --topic orders --offset earliest":          "orders-1  offset 0 ",
		"find --topic orders --time 2030-01-01":          "its largest timestamp is 2026-09-24T15:13:00.000Z",
		"cat --topic orders --from 2026-09-24T15:10":     "order-19",
		"cat --topic orders --from earliest --to latest": "order-19",
		"ls --partition 1-3,7":                           "orders-1",
		"ls --partition one":                             "numbers or ranges",
		"ls --topic orders-1":                            "did you mean --topic orders --partition 1?",
		"ls --topic ORDERS":                              "did you mean --topic orders?",
		"ls --topic odrers":                              "did you mean --topic orders?",
		"ls --topic payments":                            "clicks, orders",
		"ls --topic orders --partition 2":                "the partitions of orders are 0, 1",
		"ls --set retention_ms=1":                        "did you mean retention.ms?",
	} {
		if out, _ := callJoined(t, strings.Fields("log --zone UTC "+line+" "+dir)...); !strings.Contains(out, want) {
			t.Errorf("%s: want %q in:\n%s", line, want, out)
		}
	}
	for flag, want := range map[string]int{"--jobs=1": 0, "--fail-on=warning": 1} {
		env := &cli.Env{Stdout: t.Output(), Stderr: t.Output(), Now: func() time.Time { return guideNow }}
		if status := run(t.Context(), env, []string{"tidemark", "log", "verify", flag, dir}); status != want {
			t.Errorf("a record in the future, %s: status %d, want %d", flag, status, want)
		}
	}
	t.Setenv("TZ", "Europe/Atlantis")
	if out, _ := callJoined(t, "log", "find", "--time", "-1h", dir); strings.Count(out, "TZ=Europe/Atlantis") != 1 {
		t.Errorf("want one warning about TZ in:\n%s", out)
	}
}

func TestVerifyWithAStarCountsALossOnce(t *testing.T) {
	t.Chdir(guideData(t))
	if err := os.RemoveAll("orders-1"); err != nil {
		t.Fatal(err)
	}
	names, _ := filepath.Glob("[^.]*")
	out, status := callJoined(t, append([]string{"log", "verify"}, names...)...)
	if status != 1 || strings.Count(out, "orders-1 is missing") != 1 {
		t.Errorf("status %d:\n%s", status, out)
	}
}
