//go:build long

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

	"tidemark/test/harness/manual"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/tidemarktest"
)

func TestReplayRecordsGuide(t *testing.T) {
	b, dir := tidemarktest.Start(t, tidemarktest.Options{}), t.TempDir()
	must.Succeed(t, os.Symlink(proc.Tidemark(t), filepath.Join(dir, "tidemark")),
		b.CreateTopic(t.Context(), "orders", 1, nil), b.CreateTopic(t.Context(), "orders-dlq", 1, nil))
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr())))
	defer client.Close()
	day := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -1)
	order := func(topic, value, version string, minute time.Duration) *kgo.Record {
		return &kgo.Record{Topic: topic, Value: []byte(value), Timestamp: day.Add(14*time.Hour + minute*time.Minute),
			Headers: []kgo.RecordHeader{{Key: "version", Value: []byte(version)}}}
	}
	must.Succeed(t, client.ProduceSync(t.Context(), order("orders", "bad-order", "1.42", 10),
		order("orders", "later", "1.41", 30), order("orders", "good", "1.41", 12),
		order("orders-dlq", "dead", "1.41", 40)).FirstErr())

	// A date replaces "yesterday", so that the test can run at midnight.
	page := strings.NewReplacer("kafka1:9092", b.Addr(), "yesterday", day.Format(time.DateOnly)).
		Replace(manual.Read(t, "doc/guides/replay-records.md"))
	prelude := fmt.Sprintf("exec 2>&1; cd %q; export TZ=UTC PATH=$PWD:$PATH; %s\n", dir,
		regexp.MustCompile(`S=\(.*`).FindString(page))
	commands := regexp.MustCompile(`(?m)^ {4,}tidemark .*`).FindAllString(page, -1)
	outputs := []string{"bad-order", "100", "group", "1 record", "would write 1 record to topic orders-good",
		"wrote 1 record to topic orders-good", "wrote 1 record to topic orders at"}
	if len(commands) != len(outputs) {
		t.Fatalf("found %d commands, want %d", len(commands), len(outputs))
	}
	for i, command := range commands {
		if got := proc.Run(t, "", "bash", "-c", prelude+command); got.Exit != 0 || !strings.Contains(got.Stdout, outputs[i]) {
			t.Errorf("%s\nstatus %d, want %q in:\n%s", command, got.Exit, outputs[i], got.Stdout)
		}
	}
}
