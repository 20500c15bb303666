package why_test

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// asClient reduces the survey to what a Metadata response shows.
func (m *fakeSurvey) asClient() {
	m.Self, m.Partitions = -1, nil
	m.Nodes = slices.DeleteFunc(m.Nodes, func(n survey.Node) bool { return n.Broker == nil || n.Broker.Fenced })
	for i := range m.Nodes {
		m.Nodes[i].State, m.Nodes[i].Err = survey.State{}, noderpc.ErrKafka
	}
}

func (m *fakeSurvey) moveToThree(topic string, stalledMs int64) *survey.Partition {
	p := m.topic(topic, ids(1, 2, 3), ids(1, 2), 3)
	p.Stragglers = []replica.LaggingFollower{{ID: 3, StalledMs: stalledMs}}
	return p
}

var placementOutages = []outage{
	{"unregistered", "warning unregistered-broker", "decommission --bootstrap-server HOST:PORT --broker 4",
		func(m *fakeSurvey) { m.topic("a", ids(1, 2, 4), ids(1, 2)) }},
	{"unregistered voter", "warning unregistered-broker", "start a new broker with node.id=3", func(m *fakeSurvey) {
		m.Nodes[3] = survey.Node{ID: 3, Controller: true}
		m.topic("a", ids(1, 2, 3), ids(1, 2))
	}},
	{"only replica unregistered", "error unregistered-broker, warning single-replica", "No running broker has a replica",
		func(m *fakeSurvey) { m.topic("a", ids(4), nil) }},
	{"move to an unregistered broker", "warning unregistered-broker", "--cancel", func(m *fakeSurvey) {
		m.topic("a", ids(1, 2, 4), ids(1, 2), 4)
	}},
	{"standby with a regular replica", "warning under-replicated", "never joins the ISR", func(m *fakeSurvey) {
		m.Nodes[3].Standby, m.Nodes[3].Broker.Fenced = true, true
		m.topic("a", ids(1, 2, 3), ids(1, 2))
	}},
	{"fenced without a controller", "warning not-ready", "controller addresses", func(m *fakeSurvey) {
		m.Nodes[3].ControllerSilenceMs, m.Nodes[3].Broker.Fenced = 60_000, true
	}},
	{"stuck move", "warning slow-reassignment", "no progress for 2m", func(m *fakeSurvey) { m.moveToThree("a", 120_000) }},
	{"queued move", "note slow-reassignment", "2.0 GiB left", func(m *fakeSurvey) {
		m.moveToThree("a", 120_000)
		m.moveToThree("b", 10)
	}},
	{"large move", "note slow-reassignment", "takes 6h", func(m *fakeSurvey) {
		m.moveToThree("a", 10).Bytes = 1 << 40
		m.set(metadata.ResourceTopic, "a", "follower.replication.throttled.replicas", "0:3")
		m.set(metadata.ResourceBroker, "3", "follower.replication.throttled.rate", "50000000")
	}},
	{"move seen by a client", "note slow-reassignment", "is in progress", func(m *fakeSurvey) {
		m.moveToThree("a", 0)
		m.asClient()
	}},
	{"new broker", "note empty-broker", "tidemark cluster rebalance", func(m *fakeSurvey) {
		m.topic("a", ids(1, 2), ids(1, 2))
		m.topic("b", ids(1, 2), ids(1, 2))
	}},
	{"decommissioned broker", "", "", func(m *fakeSurvey) {
		m.Nodes[3].Broker.LogDirs, m.Nodes[3].Broker.CordonedLogDirs = []kafka.UUID{{1}}, []kafka.UUID{{1}}
		m.topic("a", ids(1, 2), ids(1, 2))
		m.topic("b", ids(1, 2), ids(1, 2))
	}},
}

func (m *fakeSurvey) drawBroker(t *rapid.T, id int32) {
	n := &m.Nodes[id]
	switch rapid.SampledFrom([]string{"up", "up", "up", "Kafka", "dead", "fenced", "starting", "standby", "unregistered"}).
		Draw(t, "broker") {
	case "Kafka":
		m.silence(id, noderpc.ErrKafka, false)
	case "dead":
		m.silence(id, syscall.ECONNREFUSED, false)
	case "fenced":
		m.silence(id, syscall.ECONNREFUSED, true)
	case "starting":
		n.NotReadyReason, n.Broker.Fenced = "loading", true
	case "standby":
		n.Standby, n.Broker.Fenced = true, true
	case "unregistered":
		n.Broker = nil
	}
}

// drawTopic adds a topic and returns its min.insync.replicas. The survey has no broker 4.
func (m *fakeSurvey) drawTopic(t *rapid.T, name string) int {
	replicas := rapid.SliceOfNDistinct(rapid.Int32Range(1, 4), 1, 4, rapid.ID).Draw(t, "replicas")
	isr := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool {
		n := m.Node(id)
		return n == nil || n.Broker == nil || n.Broker.Fenced || rapid.IntRange(0, 3).Draw(t, "lag") == 3
	})
	adding := replicas[len(replicas)-rapid.IntRange(0, len(replicas)-1).Draw(t, "adding"):]
	minISR := rapid.IntRange(1, 3).Draw(t, "min ISR")
	m.topic(name, replicas, isr, adding...).MinInSync = minISR
	m.set(metadata.ResourceTopic, name, "min.insync.replicas", strconv.Itoa(minISR))
	return minISR
}

// A finding names at most three topics, so with three topics its text shows which partitions it covers.
func TestEveryUnhealthyPartitionHasAFinding(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m, minISR := newMadeUp(t), map[string]int{}
		for id := range int32(3) {
			m.drawBroker(rt, id+1)
		}
		topics := []string{"t1", "t2", "t3"}
		for _, name := range topics {
			minISR[name] = m.drawTopic(rt, name)
		}
		m.Image = m.delta.Image()
		for _, view := range []func(){func() {}, m.asClient} {
			view()
			for _, name := range topics {
				for _, q := range []why.Question{{}, {Area: why.Cluster}, {Topics: []string{name}}} {
					m.checkAccounted(rt, name, minISR[name], why.DiagnoseSurvey(&m.Cluster, q).Findings)
				}
			}
		}
	})
}

// checkAccounted applies the filters of kafka-topics, and those of the web UI, which also discounts dead ISR members.
func (m *fakeSurvey) checkAccounted(t *rapid.T, topic string, minISR int, findings []why.Finding) {
	p := m.Image.Topic(topic).Partition(0)
	dead := func(id int32) bool { return !m.Alive(id) }
	live := len(slices.DeleteFunc(slices.Clone(p.ISR), dead))
	expect := func(want bool, severity, sentence string) {
		pattern := regexp.MustCompile(`^(` + severity + `) .*(` + sentence + `)[^.]*` + topic)
		matches := func(f why.Finding) bool { return pattern.MatchString(f.Severity + " " + f.Sentence) }
		if slices.ContainsFunc(findings, matches) != want {
			t.Fatalf("%+v: want %v for %s in %+v", p, want, pattern, findings)
		}
	}
	const offline, belowMin, waits, leaves = "No client can|Partition", "Too few replicas|Consumers of", "Writes", "leaves"
	switch effective := min(minISR, len(p.Replicas)); {
	case dead(p.Leader):
		expect(true, "error", offline)
	case len(p.ISR) < effective:
		expect(true, "error", belowMin)
	case live < len(p.ISR):
		expect(true, "error", waits)
	case live < len(p.Replicas)-len(p.AddingReplicas):
		expect(true, "error|warning", leaves)
	case live < minISR:
		expect(true, "warning|note", "exceeds the replication factor|only one replica")
	case !slices.ContainsFunc(p.Replicas, func(id int32) bool {
		return dead(id) || !slices.Contains(p.ISR, id) && !slices.Contains(p.AddingReplicas, id)
	}):
		expect(false, "error|warning", offline+"|"+belowMin+"|"+waits+"|"+leaves+"|reassignment")
	}
}

func TestLowerMinimumConsidersAllPartitions(t *testing.T) {
	for want, other := range map[string]metadata.PartitionRecord{
		"min.insync.replicas=2":             {Leader: 1, ISR: ids(1, 2, 3)},
		"min.insync.replicas=1":             {Leader: 1, ISR: ids(1)},
		"can lose acknowledged records":     {Leader: 1, ISR: ids(1)},
		"Do not change min.insync.replicas": {Leader: metadata.NoLeader},
	} {
		m := newMadeUp(t)
		m.topic("a", ids(1, 2, 3), ids(1, 2)).MinInSync = 3
		other.TopicID, other.PartitionID, other.Replicas = kafka.UUID{'a'}, 1, ids(1, 2, 3)
		m.replay(&other)
		m.Image = m.delta.Image()
		all := why.DiagnoseSurvey(&m.Cluster, why.Question{Area: why.Producers}).Findings
		if !slices.ContainsFunc(all, func(f why.Finding) bool { return strings.Contains(f.Advice, want) }) {
			t.Errorf("want %q in %+v", want, all)
		}
	}
}
