package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/why"
)

// fakeCluster has combined nodes, of which the first is the active controller.
type fakeCluster struct {
	survey.Cluster
	delta *metadata.Delta
	ids   []int32
	deep  func(context.Context) (*why.Report, error)

	measured atomic.Int64 // the lags of all surveys
}

func (m *fakeCluster) Survey(_ context.Context, scope survey.Scope) *survey.Cluster {
	c := m.Cluster
	c.Groups = slices.Clone(c.Groups)
	for i, g := range c.Groups {
		c.Groups[i].Lags = slices.Clone(g.Lags)
		for j, at := range g.Offsets {
			if scope.Measures(at.Topic) {
				m.measured.Add(1)
			} else {
				c.Groups[i].Lags[j] = survey.Lag{Partial: true}
			}
		}
	}
	return &c
}

func (m *fakeCluster) Explain(ctx context.Context, _ why.Question) (*why.Report, error) {
	return m.deep(ctx)
}

func (m *fakeCluster) Configs(context.Context, int32, string) ([]Config, error) {
	return nil, errors.New("it hung up")
}

func (m *fakeCluster) replay(bodies ...metadata.Body) {
	for _, body := range bodies {
		if err := m.delta.Replay(metadata.Record{Body: body}); err != nil {
			panic(err)
		}
	}
	m.Image = m.delta.Image()
}

func newCluster(nodes int32) *fakeCluster {
	m := &fakeCluster{delta: metadata.NewDelta(metadata.NewImage()),
		Cluster: survey.Cluster{AtMs: now().UnixMilli(), Self: 1, Partitions: map[kafka.TopicPartition]*survey.Partition{}},
		deep:    func(context.Context) (*why.Report, error) { return new(why.Report), nil }}
	m.replay(&metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature,
		FeatureLevel: metadata.InitialLevel})
	for id := range nodes {
		m.ids = append(m.ids, id+1)
	}
	for _, id := range m.ids {
		m.replay(&metadata.RegisterBrokerRecord{BrokerID: id, Rack: new(hostile),
			EndPoints: []metadata.Endpoint{{Name: "PLAINTEXT", Host: fmt.Sprint("kafka", id), Port: 9092}}})
		m.Nodes = append(m.Nodes, survey.Node{ID: id, Broker: m.Image.Broker(id), Controller: true, State: survey.State{
			Quorum: &quorum.Status{Epoch: 1, Leader: 1, Active: id == 1, Voters: m.ids},
			Disks:  []survey.Disk{{Path: "/data", TotalBytes: 100 << 30, FreeBytes: 60 << 30}}}})
	}
	return m
}

// addTopic adds partitions of 1000 records that have a replica on each node.
func (m *fakeCluster) addTopic(name string, partitions int32, bytes int64) {
	n := m.Image.NumTopics() + 1
	id := kafka.UUID{1, byte(n >> 8), byte(n)}
	records := []metadata.Body{&metadata.TopicRecord{Name: name, TopicID: id}}
	for i := range partitions {
		records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: i, Replicas: m.ids, ISR: m.ids,
			Leader: m.ids[int(i)%len(m.ids)]})
		tp := kafka.TopicPartition{Topic: name, Partition: i}
		m.Partitions[tp] = &survey.Partition{TopicPartition: tp, HighWatermark: 1000, End: 1000, Bytes: bytes,
			NewestMs: m.AtMs - 5000, Rate: 2}
	}
	m.replay(records...)
}

// addGroup adds a group that has read a topic up to an offset. The ids must ascend.
func (m *fakeCluster) addGroup(id, topic string, offset int64) {
	g := survey.Group{Coordinator: 1}
	g.Listed = group.Listed{ID: id, State: "Stable", Kind: group.ClassicType, ProtocolType: hostile}
	assigned := group.DescribedPartitions{Topic: topic}
	for i := range m.Image.Topic(topic).Partitions() {
		assigned.Partitions = append(assigned.Partitions, i)
		g.Offsets = append(g.Offsets, group.Committed{Position: group.Position{Topic: topic, Partition: i, Offset: offset}})
		g.Lags = append(g.Lags, survey.Lag{Records: 1000 - offset, OldestMs: m.AtMs - (1000-offset)*1000, Waiting: true})
	}
	g.Members = []group.MemberStatus{{ClientID: id, ClientHost: "/10.0.0.7", InstanceID: &id, HeardMs: m.AtMs,
		Assigned: []group.DescribedPartitions{assigned, {Topic: id}}}}
	m.Groups = append(m.Groups, g)
}

// kill silences a node, of which the metadata knows nothing yet.
func (m *fakeCluster) kill(id int32) {
	m.Node(id).State, m.Node(id).Err = survey.State{}, errors.New("connection refused")
	for tp := range m.Partitions {
		if m.Image.Topic(tp.Topic).Partition(tp.Partition).Leader == id {
			delete(m.Partitions, tp)
		}
	}
}

func (m *fakeCluster) site(t testing.TB) *Site {
	s := NewSite(Options{Cluster: m, Clock: now, Mux: noderpc.NewMux(1)})
	t.Cleanup(s.Close)
	return s
}

func shop() *fakeCluster {
	m := newCluster(3)
	m.addTopic(kafka.OffsetsTopic, 3, 0)
	m.addTopic("orders", 6, 1<<20)
	m.addGroup("billing", "orders", 400)
	m.addGroup("search", "orders", 999)
	return m
}

func TestConsole(t *testing.T) {
	m := shop()
	m.replay(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "orders", Name: "retention.ms",
		Value: new("86400000")}, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "orders",
		Name: "unknown.key", Value: new("topsecret")})
	s := m.site(t)
	for query, texts := range map[string][]string{
		"": {"<b>3 of 3</b>", "<b>node 1</b>", "Lagging groups</span> <b>1</b>", "6.0 MiB in 2 topics", "5 s ago",
			`title="of group billing">` + numFmt.Number(3600), "10 min ago", "-did not respond"},
		"find=ORD":                     {"in 1 topic<", "width:100.00%;height:100.00%", ">billing<"},
		"view=nodes":                   {"kafka2:9092", "active controller", "60.0 GiB free of 100.0 GiB", "follows"},
		"view=topics&find=typo":        {"no topics matching the filter"},
		"view=groups&find=sea":         {">search<", "->billing<"},
		"topic=orders&view=groups":     {"2 groups", ">billing<", "-may be missing"},
		"topic=orders&view=partitions": {"6 partitions", "in sync", "1.0 MiB", "-under-replicated"},
		"topic=orders&view=configs":    {"retention.ms", "1 day", "hidden", "-topsecret", "it hung up"},
		"group=billing": {"10.0.0.7", "0–5", "<p>Group &#34;billing&#34;",
			`href="?offset=400&amp;partition=5&amp;show=records&amp;topic=orders#records"`},
	} {
		visit(t, s, query, 200, texts...)
	}
	for _, query := range []string{"group=typo", "view=typo", "topic=%3Cu+&view=groups", "topic=orders&view=nodes"} {
		visit(t, s, query, 404, "no such")
	}
	s.Close()
	visit(t, s, "", 503, "stopping")
}

func TestPagesMeasureOnlyTheLagsThatTheyShow(t *testing.T) {
	m := newCluster(1)
	m.addTopic("a", 2, 1000)
	m.addTopic("b", 5, 1000)
	m.addGroup("first", "a", 1)
	m.addGroup("second", "b", 1)
	s := m.site(t)
	for query, want := range map[string]int64{"": 7, "view=topics": 7, "view=groups": 7, "topic=a&view=groups": 2,
		"view=nodes": 0, "topic=a&view=partitions": 0, "topic=a&view=configs": 0} {
		visit(t, s, query, 200)
		if got := m.measured.Swap(0); got != want {
			t.Errorf("%q measures %d lags, want %d", query, got, want)
		}
	}
}

func TestConsoleDuringAnOutage(t *testing.T) {
	m := shop()
	m.kill(1)
	m.kill(3)
	m.Self, m.Node(2).Quorum.Leader = 2, -1
	s := m.site(t)
	visit(t, s, "", 200, "Needs attention", "-Nothing needs", "<b>1 of 3</b>", "<b>none</b>", "Offline</span> <b>6</b>",
		"Under-replicated</span> <b>3</b>", "Node 3 at kafka3:9092", "connection refused", "not all could be measured",
		atLeast("2.0 MiB in"), "Groups may be missing", "plus 6 offline")
	visit(t, s, "", 200, "<b>No active controller</b>")
	visit(t, s, "topic=orders&view=partitions", 200, "leader unresponsive", "3, down", "No controller is active")
	visit(t, s, "view=nodes", 200, ">unresponsive<", "waiting for a majority")
	visit(t, s, "view=groups", 200, "Groups may be missing: node 1 did not list")
	visit(t, s, "group=unlisted", 503, "may exist")
	m.Image, m.Groups = metadata.NewImage(), nil
	visit(t, m.site(t), "", 200, "no metadata yet", "-Nothing needs", "-Brokers up")
}

func TestFindingsFromTheLogsJoinLater(t *testing.T) {
	m, results := newCluster(1), make(chan []why.Finding)
	m.Nodes[0].Quorum, m.Nodes[0].Standalone = nil, true
	m.deep = func(ctx context.Context) (*why.Report, error) {
		select {
		case findings := <-results:
			return &why.Report{Findings: findings}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	var minutes atomic.Int64
	s := m.site(t)
	s.o.Clock = func() time.Time { return now().Add(time.Duration(minutes.Load()) * time.Minute) }
	finish := func(findings ...why.Finding) {
		results <- findings
		s.diagnoses.wait()
	}
	visit(t, s, "", 200, "still being examined", "-Nothing needs")
	finish()
	visit(t, s, "", 200, "Nothing needs attention", "-data-pending")
	minutes.Add(1)
	visit(t, s, "", 200, "still being examined", "-Nothing needs")
	finish(why.Finding{Cause: "no-controller", Sentence: "mended"}, why.Finding{Cause: "stuck-cleaner", Sentence: "stuck"})
	visit(t, s, "", 200, "stuck", "-mended", "-data-pending")
	minutes.Add(1)
	visit(t, s, "", 200, "stuck", "are 1 min old")
}

func TestConsoleShowsNamesAsText(t *testing.T) {
	m := newCluster(1)
	m.addTopic("t", 1, 1)
	for _, id := range []string{"", hostile, "a\u202e\u2067שלום", strings.Repeat("x", 30_000)} {
		m.addGroup(id, "t", 1)
	}
	s := m.site(t)
	visit(t, s, "", 200, `<bdi>a\u202e\u2067`+"שלום</bdi>", "-\u202e", "-\u2067", "no name")
	for _, g := range m.Groups {
		address := (&console{view: new(view)}).groupURL(g.ID)
		visit(t, s, address[1:], 200, "10.0.0.7", "-\u202e", "-"+strings.Repeat("x", 2*maxSentence))
	}
}

func largeCluster() *fakeCluster {
	m := newCluster(3)
	for i := range 1000 {
		m.addTopic(fmt.Sprintf("topic-%04d", i), 10, 1e12/int64(i+1))
		m.addGroup(fmt.Sprintf("group-%04d", i), fmt.Sprintf("topic-%04d", i), int64(i))
	}
	return m
}

func TestListsOfALargeCluster(t *testing.T) {
	m := largeCluster()
	m.deep = func(context.Context) (*why.Report, error) {
		r := new(why.Report)
		for range 5000 {
			r.Findings = append(r.Findings, why.Finding{Sentence: hostile, Advice: hostile, Topic: "topic-0001"})
		}
		return r, nil
	}
	s := m.site(t)
	visit(t, s, "", 200, "other topics", "1–15 of", "All topics", "All groups")
	s.diagnoses.wait()
	visit(t, s, "", 200, "Needs attention", "</code> lists all")
	visit(t, s, "view=topics", 200, ">topic-0099<", "->topic-0100<", ">Next<", "->Previous<")
	visit(t, s, "view=topics&sort=-name&page=2", 200, ">topic-0899<", "->topic-0900<", ">Previous<")
	visit(t, s, "view=groups&sort=typo&page=99999", 200, ">group-0999<", "->Next<")
}

// BenchmarkFrontPage draws 10 000 partitions and 1 000 groups from a finished survey.
func BenchmarkFrontPage(b *testing.B) {
	s := largeCluster().site(b)
	for b.Loop() {
		s.ServePage(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	}
}

func TestOnlyOutagesPrecedeErrors(t *testing.T) {
	stuck := why.Finding{Area: why.Consumers, Severity: why.Error}
	config := why.Finding{Area: why.Cluster, Severity: why.Warning}
	down := why.Finding{Area: why.Cluster, Severity: why.Warning, Nodes: []int32{4}}
	if urgency(down) >= urgency(stuck) || urgency(stuck) >= urgency(config) {
		t.Errorf("the sort keys are %d, %d and %d", urgency(down), urgency(stuck), urgency(config))
	}
}
