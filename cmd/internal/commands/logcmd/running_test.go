package logcmd

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark"
	"tidemark/internal/broker"
	"tidemark/internal/offline/inspect"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// runningNode is a broker with the topic "t", whose directory the commands read while it runs.
type runningNode struct {
	*testing.T
	dir    string
	broker *broker.Broker
	admin  *kadm.Client
	clock  time.Time // the timestamp of the last record
}

func startNode(t *testing.T, dir string, properties map[string]string, configs string) *runningNode {
	n := &runningNode{T: t, dir: dir, broker: brokertest.Start(t, dir, properties), clock: time.Now().Add(-24 * time.Hour)}
	n.admin = kadm.NewClient(brokertest.Client(t, n.broker))
	set := map[string]*string{}
	for _, c := range changes(configs) {
		set[c.Name] = c.Value
	}
	must.Value(n.admin.CreateTopic(t.Context(), 1, 1, set, "t"))
	return n
}

// changes parses the argument of kafka-configs --add-config.
func changes(configs string) (all []kadm.AlterConfig) {
	for config := range strings.SplitSeq(configs, ",") {
		if key, value, ok := strings.Cut(config, "="); ok {
			all = append(all, kadm.AlterConfig{Name: key, Value: &value})
		}
	}
	return all
}

// workload describes records whose timestamps rise by 1 ms each.
type workload struct{ records, valueBytes, batchBytes int }

var oneRecord = workload{1, 1, 1000}

func (n *runningNode) write(w workload) error {
	c := brokertest.Client(n.T, n.broker, kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(w.batchBytes)), kgo.ManualFlushing())
	value, result := make([]byte, w.valueBytes), kgo.AbortingFirstErrPromise(c)
	for range w.records {
		n.clock = n.clock.Add(time.Millisecond)
		c.Produce(n.Context(), &kgo.Record{Topic: "t", Timestamp: n.clock, Value: value}, result.Promise())
	}
	must.Succeed(n, c.Flush(n.Context()))
	return result.Err()
}

func (n *runningNode) log(command string) string {
	n.Helper()
	if !strings.Contains(command, "--bootstrap-server") {
		command += " " + n.dir
	}
	out, errs, status := callLog(n.T, command+" --topic t")
	if status != 0 {
		n.Fatalf("%s: status %d\n%s%s", command, status, out, errs)
	}
	return out
}

func (n *runningNode) stats() (s inspect.Statistics) {
	must.Succeed(n, json.Unmarshal([]byte(n.log("stats --json")), &s))
	return s
}

func (n *runningNode) page() string {
	_, body := brokertest.Get(n.T, n.broker, "/?topic=t")
	return body
}

func (n *runningNode) expect(text string, parts ...string) {
	n.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			n.Errorf("want %q in:\n%.3000s", part, text)
		}
	}
}

func TestConfigsAreResolvedAsByTheBroker(t *testing.T) {
	n := startNode(t, t.TempDir(), map[string]string{"node.id": "7"}, "")
	must.Succeed(t, n.write(oneRecord))
	file := filepath.Join(t.TempDir(), "server.properties")
	mustWrite(t, file, []byte("log.retention.ms=1000000000\n"))
	stats := "stats --config " + file
	n.expect(n.log(stats), "retention.ms=1000000000")

	defaults := changes("log.retention.ms=2000000000,log.index.interval.bytes=100,log.index.size.max.bytes=1200")
	must.Value(n.admin.AlterBrokerConfigs(t.Context(), defaults))
	n.expect(n.log(stats), "retention.ms=2000000000", "segment.index.bytes=1200")
	if s := n.stats(); s.IndexIntervalBytes != 100 || !s.IntervalKnown || s.Retention.Assumed {
		t.Errorf("got %+v", s)
	}
	must.Value(n.admin.AlterBrokerConfigs(t.Context(), changes("log.retention.ms=3000000000"), 7))
	n.expect(n.log(stats), "retention.ms=3000000000")
	must.Value(n.admin.AlterTopicConfigs(t.Context(), changes("retention.ms=4000000000"), "t"))
	n.expect(n.log(stats), "retention.ms=4000000000")
	n.expect(n.log(stats+" --set retention.ms=5"), "retention.ms=5 ")

	must.Value(n.admin.AlterBrokerConfigs(t.Context(), changes("log.cleanup.policy=compact")))
	out, _, _ := call(t, "why", "--topic", "t", n.dir)
	n.expect(out, "compact")
}

func TestLargestTimestampOfADeletedRecord(t *testing.T) {
	const deleted = "the record with the largest timestamp was deleted: offset 1 at"
	n := startNode(t, t.TempDir(), nil, "")
	began := n.clock
	for _, minute := range []time.Duration{1, 9, 2, 5, 5, 3} {
		n.clock = began.Add(minute * time.Minute)
		must.Succeed(t, n.write(oneRecord))
	}
	late := began.Add(8 * time.Minute)
	for _, c := range []struct {
		start int64
		want  string
	}{{1, "t-0  offset 1 "}, {2, "t-0  offset 3 "}, {5, "t-0  offset 5 "}, {6, "t-0  none"}} {
		var below kadm.Offsets
		below.AddOffset("t", 0, c.start, -1)
		must.Succeed(t, must.Value(n.admin.DeleteRecords(t.Context(), below)).Error())
		check := func(text, part string) {
			t.Helper()
			if strings.Contains(text, part) != (c.start > 1) {
				t.Errorf("log start %d, %q:\n%.3000s", c.start, part, text)
			}
		}
		out := n.log("find --time max")
		n.expect(out, c.want)
		check(out, deleted)
		check(n.log("find --time max --json"), `"deleted":{"timestamp":`)
		// Unlike Kafka, the broker does not reveal the deleted record.
		n.expect(n.log("find --time max --bootstrap-server "+n.broker.Addresses()[0]), c.want)
		if c.start < 6 {
			check(n.log(fmt.Sprint("find --time ", late.UnixMilli())), deleted)
			check(n.page(), deleted)
		}
		store := must.Value(tidemark.OpenReadOnly(n.dir, tidemark.Options{}))
		if found, ok, err := must.Value(store.Log("t", 0)).OffsetForTime(late); err != nil || ok != (c.start == 1) {
			t.Errorf("log start %d: the Go API finds %+v, %v", c.start, found, err)
		}
		must.Succeed(t, store.Close())
	}
}

func TestLookupPanelShowsTheHitRate(t *testing.T) {
	n := startNode(t, t.TempDir(), nil, "")
	must.Succeed(t, n.write(workload{50, 5000, 6000}))
	must.Value(n.admin.ListOffsetsAfterMilli(t.Context(), n.clock.UnixMilli()-25, "t"))
	n.expect(n.page(), " %</b>index cache hit rate")
}
