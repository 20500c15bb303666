//go:build oracle

package quota

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// transcript is a running broker and the transcript of its answers.
type transcript struct {
	t       *testing.T
	setup   *pair.Setup
	admin   *kadm.Client
	barrier float64
	lines   []string
}

func newTranscript(t *testing.T, setup *pair.Setup) *transcript {
	tr := &transcript{t: t, setup: setup}
	client, err := kgo.NewClient(kgo.SeedBrokers(setup.Addr("PLAINTEXT")), kgo.RequestTimeoutOverhead(time.Minute))
	tr.must(err)
	t.Cleanup(client.Close)
	tr.admin = kadm.NewClient(client)
	return tr
}

func (tr *transcript) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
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
	tr.must(err)
	tr.must(altered[0].Err)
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
	net.Conn
	tr     *transcript
	format *kmsg.RequestFormatter
}

// login connects as "USER/CLIENT".
func (tr *transcript) login(who string) *conn {
	tr.t.Helper()
	user, id, _ := strings.Cut(who, "/")
	nc, err := net.Dial("tcp", tr.setup.Addr("USERS"))
	tr.must(err)
	tr.t.Cleanup(func() { _ = nc.Close() })
	tr.must(nc.SetDeadline(time.Now().Add(proc.Patience)))
	c := &conn{nc, tr, kmsg.NewRequestFormatter(kmsg.FormatterClientID(id))}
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

func (c *conn) send(req kmsg.Request) {
	_, err := c.Write(c.format.AppendRequest(nil, req, 1))
	c.tr.must(err)
}

func (c *conn) ask(req kmsg.Request) kmsg.Response {
	c.tr.t.Helper()
	c.send(req)
	return c.receive(req)
}

func (c *conn) receive(req kmsg.Request) kmsg.Response {
	c.tr.t.Helper()
	var size int32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		c.tr.t.Fatalf("%T: %v", req, err)
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(c, frame)
	c.tr.must(err)
	response, body := req.ResponseKind(), frame[4:]
	if req.IsFlexible() && req.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:]
	}
	c.tr.must(response.ReadFrom(body))
	return response
}

// expectMuted fails the test if the next request is answered soon. A slow machine cannot make it fail.
func (c *conn) expectMuted() {
	c.tr.t.Helper()
	c.send(&kmsg.ApiVersionsRequest{})
	c.tr.must(c.SetReadDeadline(time.Now().Add(200 * time.Millisecond)))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		c.tr.t.Errorf("the connection is not muted: the read returned %v", err)
	}
}

func throttle(r kmsg.Response) int32 {
	ms, _ := r.(kmsg.ThrottleResponse).Throttle()
	return ms
}

// produce returns a request with one record of the given size.
func (tr *transcript) produce(topic string, size int) *kmsg.ProduceRequest {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	tr.must(b.Append(time.Now().UnixMilli(), nil, make([]byte, size), nil))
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
