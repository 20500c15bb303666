package differential

import (
	"bytes"
	"encoding/json"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
)

// wireTest sends requests to both brokers and collects the differences between their responses.
type wireTest struct {
	*pair.Pair
	sides  [2]*side // Kafka first
	report report
	// recreated holds the topics that were created again, perhaps while a share group subscribed to them.
	recreated []string
}

// quiet are settings under which neither side deletes, compacts or writes down anything of itself: each would do it at
// a time of its own, half a minute after the start for the first time.
func quiet() map[string]string {
	return map[string]string{"auto.create.topics.enable": "false", "log.initial.task.delay.ms": "3600000",
		"log.cleaner.backoff.ms": "3600000"}
}

// newWireTest starts both sides. settings are additional keys and values for both.
func newWireTest(t *testing.T, p *pair.Pair, settings ...string) *wireTest {
	both := quiet()
	both["tidemark.api.versions"] = "kafka"
	for i := 0; i+1 < len(settings); i += 2 {
		both[settings[i]] = settings[i+1]
	}
	return startWireTest(t, p, both)
}

func startWireTest(t *testing.T, p *pair.Pair, settings map[string]string) *wireTest {
	p.Start(settings)
	return &wireTest{Pair: p, sides: [2]*side{newSide(t, p.Kafka), newSide(t, p.Tidemark)}}
}

// run runs a part of a test on new connections, and reports its differences.
func (w *wireTest) run(t *testing.T, name string, test func(*testing.T)) (passed bool) {
	t.Helper()
	w.SyncClock()
	for _, s := range w.sides {
		s.disconnect()
	}
	return pair.Subtest(t, name, func(t *testing.T) {
		defer w.report.flush(t)
		test(t)
	})
}

// byKey iterates over cases in the same order in every run.
func byKey[V any](cases map[string]V) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(cases)) {
			if !yield(key, cases[key]) {
				return
			}
		}
	}
}

// setTimeout sets how long both sides wait for a response.
func (w *wireTest) setTimeout(timeout time.Duration) {
	for _, s := range w.sides {
		s.timeout = timeout
	}
}

// create makes a topic on both sides and learns its ids.
func (w *wireTest) create(t *testing.T, topic string, partitions int32, configs ...string) {
	t.Helper()
	for _, s := range w.sides {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.TimeoutMillis = 30_000
		rt := kmsg.NewCreateTopicsRequestTopic()
		rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, partitions, 1
		for i := 0; i+1 < len(configs); i += 2 {
			c := kmsg.NewCreateTopicsRequestTopicConfig()
			c.Name, c.Value = configs[i], kmsg.StringPtr(configs[i+1])
			rt.Configs = append(rt.Configs, c)
		}
		req.Topics = append(req.Topics, rt)
		req.SetVersion(7)
		answer, ok := s.ask(t, req).(*kmsg.CreateTopicsResponse)
		if !ok || len(answer.Topics) != 1 || answer.Topics[0].ErrorCode != 0 {
			t.Fatalf("%s: create %s: %+v", s.Name, topic, answer)
		}
		s.learnID(topic, answer.Topics[0].TopicID)
		s.waitLed(t, topic, partitions)
	}
}

// waitTimeout limits every wait.
const waitTimeout = time.Minute

// request makes a request for one side: ids differ between them.
type request func(s *side) kmsg.Request

// change edits a decoded response, a tree of maps, slices, json.Number, string, bool and nil, before it is compared.
type change func(s *side, tree any) any

// same sends what ask makes for each side and compares the responses. It returns Kafka's, nil when none came.
func (w *wireTest) same(t *testing.T, name string, ask request, changes ...change) kmsg.Response {
	t.Helper()
	var answers [2]kmsg.Response
	var trees [2]any
	var req kmsg.Request
	for i, s := range w.sides {
		req = ask(s)
		answers[i] = s.askRetrying(t, req)
		trees[i] = s.tree(t, answers[i])
		for _, c := range changes {
			trees[i] = c(s, trees[i])
		}
	}
	if trees[0] == waitingOutcome && trees[1] != waitingOutcome {
		t.Logf("%s: Kafka never answers; Tidemark does, or closes the connection, so that the client learns of it", name)
		return nil
	}
	w.alignReleases(t, req, trees)
	if d := difference(trees[0], trees[1]); d != "" {
		w.report.add(name, kmsg.NameForKey(req.Key()), req.GetVersion(), d)
	}
	return answers[0]
}

// sameSoon is same after a change: Kafka answers a change before its broker has taken it on.
func (w *wireTest) sameSoon(t *testing.T, name string, ask request, changes ...change) {
	t.Helper()
	w.awaitKafka(func() bool {
		var trees [2]any
		for i, s := range w.sides {
			trees[i] = s.tree(t, s.ask(t, ask(s)))
			for _, c := range changes {
				trees[i] = c(s, trees[i])
			}
		}
		return difference(trees[0], trees[1]) == ""
	})
	w.same(t, name, ask, changes...)
}

// awaitKafka gives a live Kafka time to catch up with Tidemark. If it does not, the comparison that follows fails.
func (w *wireTest) awaitKafka(caughtUp func() bool) {
	w.LiveOnly(func() {
		for deadline := time.Now().Add(waitTimeout); !caughtUp() && time.Now().Before(deadline); {
			time.Sleep(20 * time.Millisecond)
		}
	})
}

// measure returns an outcome of each side that depends on timing. A busy machine can distort it in a live run, which
// therefore makes further attempts while the outcomes differ. The simulated clock of a replay needs only one.
func (w *wireTest) measure(key string, attempts int, f func(s *side, attempt int) string) (kafka, tidemark string) {
	kafka = pair.Observe(w.Kafka, key, func() string {
		for attempt := range attempts {
			if kafka, tidemark = f(w.sides[0], attempt), f(w.sides[1], attempt); kafka == tidemark {
				break
			}
		}
		return kafka
	})
	if w.Kafka.Replayed() {
		tidemark = f(w.sides[1], 0)
	}
	return kafka, tidemark
}

// tree turns a response into maps and slices, with this side's own ids and its port named.
func (s *side) tree(t *testing.T, answer kmsg.Response) any {
	t.Helper()
	if answer == nil {
		return s.outcome
	}
	b, err := json.Marshal(answer)
	if err != nil {
		t.Fatal(err)
	}
	var tree any
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.UseNumber() // a float64 would round offsets and times
	if err := decoder.Decode(&tree); err != nil {
		t.Fatal(err)
	}
	return s.rename(tree)
}

func (s *side) rename(tree any) any {
	switch v := tree.(type) {
	case map[string]any:
		for key, value := range v {
			v[key] = s.rename(value)
			if n, ok := v[key].(json.Number); ok && key == "Port" {
				v[key] = strings.HasSuffix(s.Addr, ":"+n.String()) // whether it is the broker's own
			}
		}
	case []any:
		if len(v) == 16 { // the size of a topic id
			if name := s.names[asText(v)]; name != "" {
				return name
			}
		}
		for i := range v {
			v[i] = s.rename(v[i])
		}
	}
	return tree
}

// hide replaces the fields named, wherever they are, when their value is not a default one (0, −1, null, empty):
// that there is a value is compared, not which.
func hide(fields ...string) change {
	set := make(map[string]bool)
	for _, f := range fields {
		set[f] = true
	}
	var walk func(tree any) any
	walk = func(tree any) any {
		switch v := tree.(type) {
		case map[string]any:
			for key := range v {
				if v[key] = walk(v[key]); set[key] && !isDefault(v[key]) {
					v[key] = "some"
				}
			}
		case []any:
			for i := range v {
				v[i] = walk(v[i])
			}
		}
		return tree
	}
	return func(_ *side, tree any) any { return walk(tree) }
}

func isDefault(v any) bool {
	return v == nil || v == "" || v == json.Number("0") || v == json.Number("-1")
}
