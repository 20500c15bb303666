package broker_test

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
)

const flushSchedulerKey = "log.flush.scheduler.interval.ms"

// By default the check for flush.ms never runs. Each ineffective setting gets one warning that names the missing key.
func TestFlushMsWithoutEffectIsNamed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		more map[string]string
		want []string // parts of each warning
	}{
		{"by default", nil, []string{"topics=[first]", "topics=[second]", "log.flush.interval.ms has no effect"}},
		{"set statically", map[string]string{"log.flush.interval.ms": "1000"},
			[]string{"log.flush.interval.ms has no effect", "topics=[first]", "topics=[second]"}},
		{"with a scheduler", map[string]string{flushSchedulerKey: "1000"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			var logged bytes.Buffer
			props := map[string]string{"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0",
				"tidemark.admin.listener": ""}
			for key, value := range c.more {
				props[key] = value
			}
			b, err := brokertest.TryStart(t, broker.Options{Properties: props, Logger: slog.New(slog.NewTextHandler(&logged,
				&slog.HandlerOptions{Level: slog.LevelWarn}))})
			if err != nil {
				t.Fatal(err)
			}
			setFlushMs(t, b)
			brokertest.Stop(t, b)
			lines := slices.DeleteFunc(strings.Split(logged.String(), "\n"), func(line string) bool {
				return !strings.Contains(line, "has no effect")
			})
			if len(lines) != len(c.want) {
				t.Fatalf("%d warnings, want %d:\n%s", len(lines), len(c.want), strings.Join(lines, "\n"))
			}
			for i, want := range c.want {
				if !strings.Contains(lines[i], want) || !strings.Contains(lines[i], flushSchedulerKey) {
					t.Errorf("warning %d: %s\nwant %q in it", i, lines[i], want)
				}
			}
		})
	}
}

// setFlushMs sets flush.ms for two topics, twice for one of them, and sets the broker's default.
func setFlushMs(t *testing.T, b *broker.Broker) {
	t.Helper()
	admin := kadm.NewClient(brokertest.Client(t, b))
	value := "1000"
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"flush.ms": &value}, "first"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, "second"); err != nil {
		t.Fatal(err)
	}
	for _, ms := range []string{"2000", "3000"} {
		answers, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "flush.ms", Value: &ms}}, "second")
		if err != nil || answers[0].Err != nil {
			t.Fatal(answers, err)
		}
	}
	change := []kadm.AlterConfig{{Name: "log.flush.interval.ms", Value: &value}}
	answers, err := admin.AlterBrokerConfigs(t.Context(), change)
	if err != nil || answers[0].Err != nil {
		t.Fatal(answers, err)
	}
}
