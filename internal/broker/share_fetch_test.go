package broker_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharefetch"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/internal/kafka"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// queue is a broker whose share group "g" begins at offset 0 of the topic "a".
type queue struct {
	*broker.Broker
	t      *testing.T
	client *kgo.Client
	topic  kafka.UUID
}

func startQueue(t *testing.T, more map[string]string) *queue {
	more["share.coordinator.state.topic.num.partitions"] = "1"
	return newQueue(t, brokertest.Start(t, t.TempDir(), more))
}

func newQueue(t *testing.T, b *broker.Broker) *queue {
	q := &queue{Broker: b, t: t}
	q.client = brokertest.Client(t, q.Broker)
	q.topic = kafka.UUID(must.Value(kadm.NewClient(q.client).CreateTopic(t.Context(), 1, 1, nil, "a")).ID)
	done := make(chan error)
	q.Coordinators().ShareStore.Initialize(sharestate.Key{Group: "g", TopicID: q.topic}, 1, 0,
		func(err error) { done <- err })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	return q
}

func (q *queue) waitFor(want sharefetch.Stats) {
	q.t.Helper()
	eventually.True(q.t, fmt.Sprintf("%+v", want), func() bool { return q.Coordinators().ShareFetches.Stats() == want })
}

// shareMember is a connection with a share session.
type shareMember struct {
	*queue
	conn  net.Conn
	id    string
	epoch int32
}

func (q *queue) member(id string) *shareMember {
	conn := must.Value(brokertest.NetworkOf(q.t).DialContext(q.t.Context(), "tcp", q.Addresses()[0]))
	q.t.Cleanup(func() { _ = conn.Close() })
	return &shareMember{queue: q, conn: conn, id: id}
}

// send asks for one record, and waits for it for an hour.
func (m *shareMember) send(edits ...func(*kmsg.ShareFetchRequest)) *shareMember {
	r := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: &m.id, ShareSessionEpoch: m.epoch,
		MaxWaitMillis: 3_600_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 1, BatchSize: 1,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}}
	for _, edit := range edits {
		edit(r)
	}
	m.epoch++
	must.Value(m.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("member")).AppendRequest(nil, r, 1)))
	return m
}

func withoutWait(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 0 }

func judging(offset int64, verdict int8) func(*kmsg.ShareFetchRequest) {
	return func(r *kmsg.ShareFetchRequest) {
		r.MaxRecords = 0
		r.Topics[0].Partitions[0].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{verdict}}}
	}
}

// expect reads the next response, and compares its errors and its acquired offsets, which are given as OFFSET#COUNT.
func (m *shareMember) expect(want ...any) *kmsg.ShareFetchResponse {
	m.t.Helper()
	_ = m.conn.SetReadDeadline(time.Now().Add(2 * time.Minute))
	const header = 5
	var size [4]byte
	must.Value(io.ReadFull(m.conn, size[:]))
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	must.Value(io.ReadFull(m.conn, frame))
	r := &kmsg.ShareFetchResponse{Version: 2}
	if err := r.ReadFrom(frame[header:]); err != nil {
		m.t.Fatal(err)
	}
	var got []any
	note := func(code int16) {
		if code != 0 {
			got = append(got, kerr.ErrorForCode(code))
		}
	}
	note(r.ErrorCode)
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			note(p.ErrorCode)
			note(p.AcknowledgeErrorCode)
			for _, a := range p.AcquiredRecords {
				got = append(got, fmt.Sprintf("%d#%d", a.FirstOffset, a.DeliveryCount))
			}
		}
	}
	if !slices.Equal(got, want) {
		m.t.Fatalf("%s got %v, want %v", m.id, got, want)
	}
	return r
}

func TestShareFetchesAreServedInOrder(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{})
		var members []*shareMember
		for i := range 4 {
			members = append(members, q.member(fmt.Sprint("m", i)).send())
			q.waitFor(sharefetch.Stats{Sessions: i + 1, Partitions: 1, Waiting: i + 1})
		}
		reconnected := q.member(members[0].id)
		reconnected.epoch = members[0].epoch
		reconnected.send(withoutWait) // a newer request of the session ends the wait of the older one
		members[0].expect()
		reconnected.expect()
		brokertest.ProduceValues(t, q.client, "a", 0, 1)
		members[1].expect("0#1")
		members[1].send(judging(0, share.Release)).expect()
		members[2].expect("0#2")
		_ = members[2].conn.Close()
		members[3].expect("0#3")
		members[3].send(judging(0, share.Accept)).expect()
		brokertest.CheckSamples(t, q.Broker, brokertest.Samples{"share_sessions": 3, "share_loaded_partitions": 1,
			"share_waiting_fetches": 0,
			"share_acquired_total":  3, `share_acknowledgements_total{type="accept"}`: 1,
			`share_acknowledgements_total{type="release"}`: 1, "bytes_out_total": brokertest.Positive})
		for _, m := range append(members, reconnected) {
			_ = m.conn.Close()
		}
		q.waitFor(sharefetch.Stats{})
	})
}

func TestShareFetchWaitsForMinBytes(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{})
		brokertest.ProduceValues(t, q.client, "a", 0, 1)
		m := q.member("m").send(func(r *kmsg.ShareFetchRequest) { r.MinBytes, r.MaxRecords = 150, 10 })
		q.waitFor(sharefetch.Stats{Sessions: 1, Partitions: 1, Waiting: 1})
		brokertest.ProduceValues(t, q.client, "a", 1, 2) // a batch has 70 bytes
		m.expect("0#1", "1#1", "2#1")
	})
}

func TestRecordLockRunsOut(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{})
		brokertest.ProduceValues(t, q.client, "a", 0, 1)
		slow := q.member("slow")
		slow.send().expect("0#1")
		q.member("next").send().expect("0#2")
		slow.send(judging(0, share.Accept)).expect(kerr.InvalidRecordState)
		brokertest.CheckSamples(t, q.Broker, brokertest.Samples{"share_expired_locks_total": brokertest.Positive})
	})
}

func TestShareFetchOfADeletedTopic(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{})
		brokertest.ProduceValues(t, q.client, "a", 0, 1)
		m := q.member("m")
		m.send().expect("0#1")
		m.send()
		q.waitFor(sharefetch.Stats{Sessions: 1, Partitions: 1, Waiting: 1})
		must.Value(kadm.NewClient(q.client).DeleteTopic(t.Context(), "a"))
		m.expect(kerr.UnknownTopicOrPartition)
		q.waitFor(sharefetch.Stats{Sessions: 1})
		q.member("new").send().expect(kerr.UnknownTopicID)
	})
}

func TestShareSessionLimitAndStop(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{"group.share.max.size": "1", "group.share.max.share.sessions": "1"})
		first := q.member("first").send()
		q.waitFor(sharefetch.Stats{Sessions: 1, Partitions: 1, Waiting: 1})
		q.member("second").send(withoutWait).expect(kerr.ShareSessionLimitReached)
		third := q.member("third").send()
		q.waitFor(sharefetch.Stats{Sessions: 1, Partitions: 1, Waiting: 2})
		brokertest.Stop(t, q.Broker)
		first.expect()
		third.expect(kerr.ShareSessionLimitReached)
	})
}

// A member over its quota gets the records that were locked for it, and has to wait afterwards.
func TestShareFetchQuota(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{})
		brokertest.ProduceValues(t, q.client, "a", 0, 1)
		must.Value(kadm.NewClient(q.client).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("member")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1}}}}))
		if r := q.member("m").send().expect("0#1"); r.ThrottleMillis <= 0 {
			t.Errorf("throttle time %d", r.ThrottleMillis)
		}
	})
}

func TestShareFetchNeedsPermissions(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		q := startQueue(t, map[string]string{"allow.everyone.if.no.acl.found": "true",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
		deny := func(b *kadm.ACLBuilder) {
			must.Value(kadm.NewClient(q.client).CreateACLs(t.Context(),
				b.Deny("User:ANONYMOUS").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)))
		}
		brokertest.ProduceValues(t, q.client, "a", 0, 2)
		m := q.member("m")
		m.send().expect("0#1")
		deny(kadm.NewACLs().Topics("a"))
		m.send(judging(0, share.Accept)).expect(kerr.TopicAuthorizationFailed, kerr.TopicAuthorizationFailed)
		deny(kadm.NewACLs().Groups("g"))
		m.send().expect(kerr.GroupAuthorizationFailed)
	})
}
