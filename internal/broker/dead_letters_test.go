package broker_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// dlqTrio has the queue on node 0, and its dead-letter topic on node 1 alone.
type dlqTrio struct {
	brokertest.Trio
	t     *testing.T
	topic kafka.UUID
}

func startDLQTrio(t *testing.T) dlqTrio {
	c := dlqTrio{t: t, Trio: brokertest.NewTrio(t, map[string]string{"share.coordinator.state.topic.num.partitions": "1",
		"group.share.record.lock.duration.ms": "3600000", "group.share.max.record.lock.duration.ms": "3600000"})}
	c.Start()
	first := c.Trio[0]
	eventually.NoError(t, func() error {
		r, err := (&kmsg.UpdateFeaturesRequest{TimeoutMillis: 60_000,
			FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
				{Feature: metadata.ShareVersionFeature, MaxVersionLevel: 2, UpgradeType: 1}}}).RequestWith(t.Context(),
			c.client(0))
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(r.ErrorCode)
	})
	c.createOn("dlq.a", 1)
	c.setGroup("errors.deadletterqueue.topic.name", "dlq.a")
	c.setGroup("errors.deadletterqueue.copy.record.enable", "true")
	c.createOn("a", 0)
	c.topic = first.Quorum().Image().Topic("a").ID
	c.change(initialize)
	brokertest.ProduceValues(t, c.client(0), "a", 0, 4)
	return c
}

func (c dlqTrio) key() sharestate.Key { return sharestate.Key{Group: "g", TopicID: c.topic} }

// change changes the stored state of the queue.
func (c dlqTrio) change(call func(*coordinator.ShareStore, sharestate.Key, func(error))) {
	eventually.NoError(c.t, func() error {
		done := make(chan error)
		call(c.Trio[0].Coordinators().ShareStore, c.key(), func(err error) { done <- err })
		return <-done
	})
}

func initialize(s *coordinator.ShareStore, k sharestate.Key, done func(error)) {
	s.Initialize(k, 1, 0, done)
}

func (c dlqTrio) client(node int, options ...kgo.Opt) *kgo.Client {
	b := c.Trio[node].Broker
	return brokertest.Client(c.t, b, append(options, kgo.SeedBrokers(b.Addresses()[0]))...)
}

func (c dlqTrio) setGroup(key, value string) {
	group := metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}
	eventually.True(c.t, key, func() bool {
		_, _ = (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group.Name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}},
		}).RequestWith(c.t.Context(), c.client(0)) // the image tells whether it has worked
		got, _ := c.Trio[0].Quorum().Image().Config(group).Get(key)
		return got == value
	})
}

func (c dlqTrio) createOn(topic string, replicas ...int32) {
	eventually.True(c.t, "the topic "+topic, func() bool {
		_, _ = (&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic,
			NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			Configs: []kmsg.CreateTopicsRequestTopicConfig{
				{Name: "errors.deadletterqueue.group.enable", Value: new("true")}}}},
		}).RequestWith(c.t.Context(), c.client(0)) // the image tells whether it has worked
		return c.Trio[0].Quorum().Image().Topic(topic) != nil
	})
}

// member joins at a node once that leads the queue.
func (c dlqTrio) member(node int) *shareMember {
	n := c.Trio[node]
	eventually.True(c.t, "the leader of the queue", func() bool {
		p, err := n.Replicas().Partition("a", 0)
		if err == nil {
			_, err = p.Leading()
		}
		return err == nil
	})
	return (&queue{Broker: n.Broker, t: c.t, topic: c.topic}).member("m")
}

// reject fetches an offset and rejects it.
func (m *shareMember) reject(offset int64) {
	m.t.Helper()
	m.send().expect(fmt.Sprintf("%d#1", offset))
	m.send(judging(offset, share.Reject)).expect()
}

// rejectWithoutLeader stops the leader of the dead-letter topic, and leaves node 0 with a DLQ record for it.
func (c dlqTrio) rejectWithoutLeader(m *shareMember, offset int64) {
	c.Trio[1].Stop()
	letters := c.Trio[0].Coordinators().ShareFetches.DLQ
	before := letters.Retries.Load()
	m.reject(offset)
	eventually.True(c.t, "a retry", func() bool { return letters.Retries.Load() > before })
}

func (c dlqTrio) wantDLQRecords(topic string, want ...string) {
	c.t.Helper()
	reader := c.client(2, kgo.ConsumeTopics(topic), kgo.MetadataMinAge(50*time.Millisecond))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("letters in %s: got %q, want %q", topic, got, want)
	}
}

// awaitArchived waits until the DLQ records up to an offset can no longer be repeated.
func (c dlqTrio) awaitArchived(offset int64) {
	eventually.True(c.t, "the stored end of a letter", func() bool {
		done := make(chan bool)
		c.Trio[0].Coordinators().ShareStore.Summary(c.key(), func(s sharestate.State, err error) {
			done <- err == nil && s.StartOffset+int64(s.DeliveryCompleteCount) > offset
		})
		return <-done
	})
}

func TestDLQRecordsForAnotherBroker(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		c := startDLQTrio(t)
		m := c.member(0)
		m.reject(0)
		c.wantDLQRecords("dlq.a", "v0")
		c.awaitArchived(0)

		c.createOn("dlq.here", 0, 2)
		c.rejectWithoutLeader(m, 1)
		_ = m.conn.Close() // the DLQ record outlives the group's last member
		m.waitFor(sharefetch.Stats{})
		c.setGroup("errors.deadletterqueue.topic.name", "dlq.here")
		c.wantDLQRecords("dlq.here", "v1")
		c.awaitArchived(1)

		m = c.member(0)
		m.reject(2)
		c.wantDLQRecords("dlq.here", "v1", "v2")
		eventually.True(t, "the count", func() bool { return m.Coordinators().ShareFetches.DLQ.Written.Load() == 3 })

		c.setGroup("errors.deadletterqueue.topic.name", "dlq.missing")
		c.Trio[0].AwaitLine(`msg="cannot use the dead-letter topic of a share group"`)
		m.reject(3)
		c.Trio[0].AwaitLine(`msg="dropped DLQ records"`)
		brokertest.CheckSamples(t, m.Broker, brokertest.Samples{"share_dead_letters_total": 3,
			"share_dead_letters_dropped_total":  1,
			"share_dead_letters_uncopied_total": 0, "share_dead_letter_retries_total": brokertest.Positive})
	})
}

func TestWhyReportsDroppedDLQRecords(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		c := startDLQTrio(t)
		must.Value(kadm.NewClient(c.client(0)).AlterTopicConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "max.message.bytes", Value: new("1")}}, "dlq.a"))
		time.Sleep(time.Second) // until all nodes have the config
		c.member(0).reject(0)
		c.awaitArchived(0)
		web := http.Client{Transport: &http.Transport{DialContext: brokertest.NetworkOf(t).DialContext,
			DisableKeepAlives: true}}
		response := must.Value(web.Get(fmt.Sprintf("http://127.0.0.1:%d/why?group=g", c.Trio[2].AdminPort)))
		defer response.Body.Close()
		if body := string(must.Value(io.ReadAll(response.Body))); !strings.Contains(body, `"dropped-dead-letters"`) ||
			!strings.Contains(body, "max.message.bytes") {
			t.Error(body)
		}
	})
}

func TestDLQRecordsSurviveShutdown(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		c := startDLQTrio(t)
		c.rejectWithoutLeader(c.member(0), 0)
		c.Stop()
		c.Start()
		c.member(0).send().expect("1#1")
		c.wantDLQRecords("dlq.a", "v0")
	})
}

func TestDLQRecordsFollowTheirPartition(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		c := startDLQTrio(t)
		c.rejectWithoutLeader(c.member(0), 0)
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("a", 0, []int32{2})
		eventually.True(t, "the move", func() bool {
			_, _ = c.Trio[0].Admin().AlterPartitionAssignments(t.Context(), move) // the directory tells whether it has worked
			return !c.Trio[0].Has("a-0")
		})
		c.Trio[1].Launch()
		c.Trio[1].AwaitReady()
		c.member(2).send().expect("1#1")
		c.wantDLQRecords("dlq.a", "v0")
	})
}

// A new group of the same name begins with low epochs again, so nothing fences a write for the old one.
func TestLateDLQRecordLeavesANewGroupAlone(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		c := startDLQTrio(t)
		c.createOn("dlq.here", 0, 2)
		m := c.member(0)
		c.rejectWithoutLeader(m, 0)
		_ = m.conn.Close()
		m.waitFor(sharefetch.Stats{})
		c.change((*coordinator.ShareStore).Delete)
		c.change(initialize)
		c.setGroup("errors.deadletterqueue.topic.name", "dlq.here")
		c.wantDLQRecords("dlq.here", "v0")
		c.member(0).send().expect("0#1")
	})
}
