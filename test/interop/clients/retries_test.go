//go:build oracle

package clients

import (
	"bytes"
	"encoding/binary"
	"net"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/clients"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
)

// The first of three batches is stored, but its response is lost. The retries reach a broker that becomes the leader
// between the second and the third. If the third got OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka would raise its epoch and
// write the first again.
func TestLibrdkafkaRetriesDuringElection(t *testing.T) {
	python := clients.PythonInterpreter(t)
	c := cluster.New(t, cluster.Options{Brokers: []cluster.Program{cluster.Go, cluster.Go}, Controller: cluster.Go})
	c.Format(t)
	c.Launch(t)
	c.CreateTopic(t, "t", map[string]string{"min.insync.replicas": "1"}, []int32{1, 2})
	c.WaitInSync(t, "t")
	p := startSteppingProxy(t, c.Broker(1))

	var offsets, debug bytes.Buffer
	producer := exec.CommandContext(t.Context(), python, "-B", "python/retrying_producer.py", p.addr.String())
	producer.Stdout, producer.Stderr = &offsets, &debug
	go func() { p.exited <- producer.Run() }()

	first := p.nextThree(t)[0]
	p.forward(t, first)
	c.MakeLeader(t, "t", c.Broker(2))
	must.Succeed(t, first.client.Close())
	for i, retry := range p.nextThree(t) {
		if i == 2 {
			c.MakeLeader(t, "t", c.Broker(1))
		}
		retry.respond(p.forward(t, retry))
	}
	for r := p.nextProduce(t); r != nil; r = p.nextProduce(t) {
		r.respond(p.forward(t, r))
	}
	if offsets.String() != "0\n1\n2\n" {
		t.Errorf("the records have the offsets %q\n%s", &offsets, &debug)
	}
}

// steppingProxy presents one broker as the only one, and lets the test decide when it gets each Produce request.
type steppingProxy struct {
	addr     *net.TCPAddr
	broker   *cluster.Node
	upstream map[net.Conn]*rawclient.Conn
	requests chan *proxiedRequest
	exited   chan error
}

type proxiedRequest struct {
	kmsg.Request
	client        net.Conn
	correlationID int32
}

func startSteppingProxy(t *testing.T, broker *cluster.Node) *steppingProxy {
	l := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	p := &steppingProxy{addr: l.Addr().(*net.TCPAddr), broker: broker, upstream: map[net.Conn]*rawclient.Conn{},
		requests: make(chan *proxiedRequest, 100), exited: make(chan error, 1)}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go p.read(t, conn)
		}
	}()
	return p
}

func (p *steppingProxy) read(t *testing.T, conn net.Conn) {
	defer conn.Close()
	frames := rawclient.New(conn)
	for frame, err := frames.ReadFrame(); err == nil; frame, err = frames.ReadFrame() {
		header, body, err := protocol.ParseRequestHeaderNames(frame, nil)
		if err != nil {
			t.Error(err)
			return
		}
		p.requests <- &proxiedRequest{must.Value(protocol.DecodeRequest(header, body)), conn, header.CorrelationID}
	}
}

// nextProduce serves other requests until a Produce request arrives. It returns nil when the producer has exited.
func (p *steppingProxy) nextProduce(t *testing.T) *proxiedRequest {
	for {
		select {
		case err := <-p.exited:
			must.Succeed(t, err)
			return nil
		case r := <-p.requests:
			if kmsg.Key(r.Key()) == kmsg.Produce {
				return r
			}
			r.respond(p.forward(t, r))
		}
	}
}

func (p *steppingProxy) nextThree(t *testing.T) (requests [3]*proxiedRequest) {
	for i := range requests {
		if requests[i] = p.nextProduce(t); requests[i] == nil {
			t.Fatal("the producer has exited too early")
		}
	}
	return requests
}

func (p *steppingProxy) forward(t *testing.T, r *proxiedRequest) kmsg.Response {
	if p.upstream[r.client] == nil {
		p.upstream[r.client] = rawclient.Dial(t, p.broker.Addr)
	}
	response := p.upstream[r.client].Do(t, r.Request)
	switch response := response.(type) {
	case *kmsg.ProduceResponse:
		response.Brokers = nil
		response.Topics[0].Partitions[0].CurrentLeader.Default()
	case *kmsg.MetadataResponse:
		response.Brokers = []kmsg.MetadataResponseBroker{{NodeID: p.broker.ID, Host: "127.0.0.1", Port: int32(p.addr.Port)}}
		for _, topic := range response.Topics {
			topic.Partitions[0].Leader = p.broker.ID
		}
	}
	return response
}

func (r *proxiedRequest) respond(response kmsg.Response) {
	frame := binary.BigEndian.AppendUint32(make([]byte, 4), uint32(r.correlationID))
	if response.IsFlexible() && kmsg.Key(r.Key()) != kmsg.ApiVersions {
		frame = append(frame, 0)
	}
	frame = response.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	_, _ = r.client.Write(frame) // the client closes its bootstrap connection at any time
}
