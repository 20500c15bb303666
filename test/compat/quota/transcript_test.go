package quota

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
)

// transcript sends requests to a running broker and describes the responses.
type transcript struct {
	t       *testing.T
	server  server
	admin   *kadm.Client
	barrier float64
	lines   []string
}

func newTranscript(t *testing.T, s server) *transcript {
	return &transcript{t: t, server: s, admin: kadm.NewClient(s.Client(t, kgo.RequestTimeoutOverhead(time.Minute)))}
}

func (tr *transcript) note(format string, args ...any) {
	tr.lines = append(tr.lines, fmt.Sprintf(format, args...))
}

// set sets a quota of "USER/CLIENT", or removes it if value is 0. An empty name is absent, and a star is the default.
func (tr *transcript) set(who, key string, value float64) {
	tr.t.Helper()
	var entity kadm.ClientQuotaEntity
	user, id, _ := strings.Cut(who, "/")
	for kind, name := range map[string]string{"user": user, "client-id": id} {
		if name == "*" {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind})
		} else if name != "" {
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: kind, Name: &name})
		}
	}
	altered, err := tr.admin.AlterClientQuotas(tr.t.Context(), []kadm.AlterClientQuotaEntry{{Entity: entity,
		Ops: []kadm.AlterClientQuotaOp{{Key: key, Value: value, Remove: value == 0}}}})
	must.Succeed(tr.t, err)
	must.Succeed(tr.t, altered[0].Err)
}

// settle waits until all changes are in force. Kafka describes a change just before it applies it, but applies it
// before it describes the next one.
func (tr *transcript) settle() {
	tr.t.Helper()
	name := "barrier"
	for range 2 {
		tr.barrier++
		tr.set(name, "consumer_byte_rate", tr.barrier)
		eventually.True(tr.t, "a quota", func() bool {
			found, err := tr.admin.DescribeClientQuotas(tr.t.Context(), true,
				[]kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &name}})
			return err == nil && len(found) == 1 && found[0].Values[0].Value == tr.barrier
		})
	}
}

// conn is a connection that ignores throttle times.
type conn struct {
	*rawclient.Conn
	t *testing.T
}

// login connects as "USER/CLIENT".
func (tr *transcript) login(who string) *conn {
	tr.t.Helper()
	user, id, _ := strings.Cut(who, "/")
	c := &conn{rawclient.Dial(tr.t, tr.server.usersAddr), tr.t}
	c.ClientID = &id
	if ms := throttle(c.ask(&kmsg.ApiVersionsRequest{Version: 2})); ms != 0 {
		tr.t.Fatalf("%s is throttled for %d ms before the login", who, ms)
	}
	c.ask(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	c.ask(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00" + user + "\x00secret")})
	return c
}

// ask sends a request on a new connection, because the last one may be muted.
func (tr *transcript) ask(who string, req kmsg.Request) kmsg.Response {
	tr.t.Helper()
	return tr.login(who).ask(req)
}

func (c *conn) send(req kmsg.Request) { must.Succeed(c.t, c.Send(req)) }

func (c *conn) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	return c.Do(c.t, req)
}

// expectMuted fails the test if the next request is answered soon. A slow machine cannot make it fail.
func (c *conn) expectMuted() {
	c.t.Helper()
	c.send(&kmsg.ApiVersionsRequest{})
	must.Succeed(c.t, c.SetReadDeadline(time.Now().Add(200*time.Millisecond)))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Errorf("the connection is not muted: the read returned %v", err)
	}
}

func throttle(r kmsg.Response) int32 {
	ms, _ := r.(kmsg.ThrottleResponse).Throttle()
	return ms
}

// produce returns a request with one record of the given size.
func (tr *transcript) produce(topic string, size int) *kmsg.ProduceRequest {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(tr.t, b.Append(time.Now().UnixMilli(), nil, make([]byte, size), nil))
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}}}}}
}

// fetch returns a request for both partitions of a topic, without a session. offset is that of partition 0.
func fetch(topic string, offset int64) *kmsg.FetchRequest {
	req, first := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	first.PartitionMaxBytes = 1 << 20
	second := first
	first.FetchOffset, second.Partition = offset, 1
	req.Version, req.ReplicaID, req.SessionEpoch = 12, -1, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{first, second}}}
	return req
}

func create(version int16, partitions int32, names ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 60_000}
	for _, name := range names {
		req.Topics = append(req.Topics,
			kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1})
	}
	return req
}
