package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
)

// dial opens a raw connection to the broker.
func dial(t *testing.T, b *broker.Broker) net.Conn {
	t.Helper()
	c, err := brokertest.NetworkOf(t).DialContext(t.Context(), "tcp", b.Addresses()[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute))
	return c
}

func send(t *testing.T, c net.Conn, r kmsg.Request) {
	t.Helper()
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, r, 7)); err != nil {
		t.Fatal(err)
	}
}

// A fetch that waits is answered when the broker stops, and does not hold it up.
func TestStopCompletesAWaitingFetch(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(), nil)
		brokertest.CreateTopic(t, b, "a")
		c := dial(t, b)
		looks := b.Server().Wakeups()
		if _, err := c.Write(waitingFetch()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		eventually.True(t, "the fetch arrives", func() bool { return b.Server().Wakeups() > looks })
		began := time.Now()
		brokertest.Stop(t, b)
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("the stop took %v", took)
		}
		answer, err := io.ReadAll(c)
		if good := []byte{0, 0, 0, 7, 0, 0, 0, 0, 0, 0}; err != nil || !bytes.HasPrefix(answer[min(4, len(answer)):], good) {
			t.Errorf("got % x, %v, want an answer without an error", answer, err)
		}
	})
}

// A client that does not read its responses cannot prevent a clean shutdown.
func TestStopCutsOffAClientThatDoesNotRead(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	brokertest.CreateTopic(t, b, "a")
	producer := brokertest.Client(t, b, kgo.DefaultProduceTopic("a"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 900_000)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c := dial(t, b)
	for range 60 { // more than the buffers of two sockets take
		if _, err := c.Write(waitingFetch()); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.ReadFull(c, make([]byte, 4)); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	brokertest.Stop(t, b)
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("the stop took %v", took)
	}
}

// A member that waits for the others of its group is answered when the broker stops.
func TestStopCompletesAMemberThatJoins(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		b := brokertest.Start(t, t.TempDir(), map[string]string{"group.initial.rebalance.delay.ms": "600000"})
		c := brokertest.Client(t, b)
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKey = "g"
		eventually.True(t, "the coordinator is there", func() bool {
			r, err := find.RequestWith(t.Context(), c)
			if err != nil || r.ErrorCode != 0 {
				return false
			}
			d, err := kadm.NewClient(c).DescribeGroups(t.Context(), "g")
			return err == nil && (d["g"].Err == nil || errors.Is(d["g"].Err, kerr.GroupIDNotFound))
		})
		join := kmsg.NewPtrJoinGroupRequest()
		join.Version, join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 3, "g", 60_000, 600_000
		join.ProtocolType = "consumer"
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
		conn := dial(t, b)
		send(t, conn, join)
		eventually.True(t, "the member joins", func() bool {
			r, err := kadm.NewClient(c).DescribeGroups(t.Context(), "g")
			return err == nil && r["g"].State == "PreparingRebalance"
		})
		brokertest.Stop(t, b)
		answer, err := io.ReadAll(conn)
		if err != nil || len(answer) < 14 {
			t.Errorf("got % x, %v, want an answer", answer, err)
		}
	})
}

// While a request's topics are being created, the metadata can be changed and the broker stopped.
func TestStopWhileTopicsAreCreated(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	m := kmsg.NewPtrMetadataRequest()
	m.Version, m.AllowAutoTopicCreation = 8, true
	const asked = 2500
	for i := range asked {
		m.Topics = append(m.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr(fmt.Sprint("t", i))})
	}
	send(t, dial(t, b), m)
	eventually.True(t, "topics are there", func() bool { return b.Quorum().Image().NumTopics() > 0 })
	brokertest.CreateTopic(t, b, "between")
	if n := b.Quorum().Image().NumTopics(); n > asked {
		t.Errorf("another topic came after all %d", n)
	}
	brokertest.Stop(t, b)
	if n := b.Quorum().Image().NumTopics(); n > asked {
		t.Errorf("all %d topics were created after the stop began", n)
	}
}

// The Metadata response that creates a topic already names the leader, which accepts records at once.
func TestMetadataNamesTheLeaderOfANewTopic(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	c := brokertest.Client(t, b)
	m := kmsg.NewPtrMetadataRequest()
	m.AllowAutoTopicCreation = true
	m.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("new")}}
	r, err := m.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if topic := r.Topics[0]; topic.ErrorCode != 0 || len(topic.Partitions) != 1 || topic.Partitions[0].Leader != 1 {
		t.Errorf("got %+v, want a partition led by 1", topic)
	}
}

// A request that asks for more new partitions than one CreateTopics may create gets none, as in Kafka.
func TestMetadataDoesNotCreateTooManyTopics(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), map[string]string{"num.partitions": "5001"})
	c := brokertest.Client(t, b)
	m := kmsg.NewPtrMetadataRequest()
	m.AllowAutoTopicCreation = true
	m.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("a")}, {Topic: kmsg.StringPtr("b")}}
	r, err := m.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.Topics) != 2 || r.Topics[0].ErrorCode != 3 || b.Quorum().Image().NumTopics() != 0 {
		t.Errorf("got %+v and %d topics, want none", r.Topics, b.Quorum().Image().NumTopics())
	}
}
