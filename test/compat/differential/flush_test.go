package differential

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
	"tidemark/vfs"
)

// TestFlushSettings sets each config that has records flushed, for topics and for the broker, at the start and while it
// runs, and compares up to where the logs of both sides are durable. Kafka ignores flush.ms without its scheduler.
func TestFlushSettings(t *testing.T) {
	topics := map[string][]string{ // each gets 4 records, then 3, then 1
		"default":  nil,
		"ms":       {"flush.ms", "1"},
		"hour":     {"flush.ms", "3600000"},
		"message":  {"flush.messages", "1"},
		"messages": {"flush.messages", "3"},
	}
	for _, c := range []struct {
		name     string
		settings []string
		want     [3]string // in the order of the names: default, hour, message, messages, ms
	}{
		{"looks every 100 ms", []string{"log.flush.scheduler.interval.ms", "100"},
			[3]string{"4 0 4 4 4", "7 7 7 7 7", "8 7 8 8 8"}},
	} {
		test := func(t *testing.T, p *pair.Pair) {
			w := newWireTest(t, p, append(c.settings, "log.initial.task.delay.ms", "100",
				"log.flush.offset.checkpoint.interval.ms", "100", "log.retention.ms", "-1")...)
			w.create(t, "witness", 1, "flush.messages", "1")
			w.create(t, "probe", 1)
			for topic, configs := range byKey(topics) {
				w.create(t, topic, 1, configs...)
			}
			w.fillAndCompare(t, topics, 4, c.want[0])
			w.flushEach(t, "2")
			w.fillAndCompare(t, topics, 3, c.want[1])
			w.flushEach(t, "1000000")
			w.fillAndCompare(t, topics, 1, c.want[2])
			w.stop(t)
		}
		t.Run(c.name, func(t *testing.T) { pair.Run(t, test) })
	}
}

// flushEach sets log.flush.interval.messages while both sides run, and waits until logs obey it: Kafka responds before.
func (w *wireTest) flushEach(t *testing.T, messages string) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.SetVersion(1)
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType = kmsg.ConfigResourceTypeBroker
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Value = "log.flush.interval.messages", &messages
	r.Configs = append(r.Configs, c)
	req.Resources = append(req.Resources, r)
	w.same(t, "set log.flush.interval.messages", func(*side) kmsg.Request { return req })
	w.sameSoon(t, "config in force", describeConfigs(4, kmsg.ConfigResourceTypeTopic, "probe"))
}

// fillAndCompare appends records and waits for the recovery points: those in want, and no others when a flush that
// comes later has been written down.
func (w *wireTest) fillAndCompare(t *testing.T, topics map[string][]string, n int, want string) {
	t.Helper()
	for topic := range byKey(topics) {
		for range n {
			w.same(t, "produce", produce(8, topic, 0, -1, batch{records: some(1)}.encode()))
		}
	}
	for _, s := range w.sides {
		var got string
		s.waitFor(t, "recovery points "+want, func() bool {
			got = s.recoveryPoints(t, slices.Sorted(maps.Keys(topics)))
			return got == want
		})
		answer, ok := s.ask(t, produce(8, "witness", 0, -1, batch{records: some(1)}.encode())(s)).(*kmsg.ProduceResponse)
		if !ok {
			t.Fatal(s.outcome)
		}
		end := fmt.Sprint(answer.Topics[0].Partitions[0].BaseOffset + 1)
		s.waitFor(t, "a later flush", func() bool { return s.recoveryPoints(t, []string{"witness"}) == end })
		if got = s.recoveryPoints(t, slices.Sorted(maps.Keys(topics))); got != want {
			t.Errorf("%s: recovery points %s, want %s", s.Name, got, want)
		}
	}
}

// recoveryPoints are those of some topics in the checkpoint.
func (s *side) recoveryPoints(t *testing.T, topics []string) string {
	t.Helper()
	checkpoint := pair.Observe(s.Broker, "recovery points", func() string {
		data, err := vfs.ReadFile(s.Node.FS, filepath.Join(s.Dir, "recovery-point-offset-checkpoint"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // the first checkpoint may not be due yet
			t.Fatal(err)
		}
		return string(data)
	})
	var points []string
	for _, topic := range topics {
		_, rest, _ := strings.Cut(checkpoint, "\n"+topic+" 0 ")
		point, _, _ := strings.Cut(rest, "\n")
		points = append(points, point)
	}
	return strings.Join(points, " ")
}
