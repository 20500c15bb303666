//go:build oracle

package clients

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/test/harness/clients"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

func renewalTopic(client string) string { return user + "-" + client + "-renewal" }

// reauthenticate produces and consumes without a pause, until one connection of the producer and one of the consumer
// are at work in their third session. Every record must arrive once and in order.
func (r *loginRun) reauthenticate(t *testing.T, b *securedBroker) {
	name, topic := r.name, renewalTopic(r.name)
	r.Call(t, clients.Request{Do: "login", Login: &clients.Login{Addr: b.tap.addr, Protocol: "SASL_PLAINTEXT",
		Mechanism: "SCRAM-SHA-512",
		User:      user, Secret: password, ClientID: name}})
	r.Call(t, clients.Request{Do: "producer", ID: "producer", Idempotent: true})
	r.Call(t, clients.Request{Do: "consumer", ID: "consumer", Group: topic, Topics: []string{topic}})
	n := 0
	eventually.NoError(t, func() error {
		sent := clients.Values(name, n, n+500)
		r.Call(t, clients.Request{Do: "produce", ID: "producer", Topic: topic, Values: sent})
		if got := clients.ValuesOf(r.PollUntil(t, "consumer", clients.AtLeast(len(sent)))); !slices.Equal(got, sent) {
			t.Fatalf("after %d records, read %d from %q on", n, len(got), clients.Short(got[0]))
		}
		n += len(sent)
		if p, c := b.tap.sessions(name, kmsg.Produce), b.tap.sessions(name, kmsg.Fetch); min(p, c) < 3 {
			return fmt.Errorf("connections lasted for %d sessions of the producer and %d of the consumer", p, c)
		}
		return nil
	})
	t.Logf("%d records", n)
	r.Call(t, clients.Request{Do: "close", ID: "producer"})
	r.Call(t, clients.Request{Do: "close", ID: "consumer"})
}

// tap forwards connections to a listener and counts their logins. Without it, a client that reconnects would look the
// same as one that re-authenticates.
type tap struct {
	addr string
	mu   sync.Mutex
	most map[tapped]int
}

type tapped struct {
	clientID string
	key      kmsg.Key
}

func startTap(t *testing.T, target string) *tap {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.Succeed(t, err)
	t.Cleanup(func() { _ = l.Close() })
	p := &tap{addr: l.Addr().String(), most: map[tapped]int{}}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go p.forward(c, target)
		}
	}()
	return p
}

// sessions returns the most logins that any connection had made before it sent such a request.
func (p *tap) sessions(clientID string, key kmsg.Key) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.most[tapped{clientID, key}]
}

func (p *tap) forward(client net.Conn, target string) {
	defer client.Close()
	broker, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer broker.Close()
	go func() {
		_, _ = io.Copy(client, broker)
		_ = client.Close()
	}()
	requests, logins := io.TeeReader(client, broker), 0
	for size := uint32(0); binary.Read(requests, binary.BigEndian, &size) == nil; {
		frame, _ := io.ReadAll(io.LimitReader(requests, int64(size))) // after an error, the next read fails too
		h, _, err := protocol.ParseRequestHeaderNames(frame, nil)
		if err != nil || h.ClientID == nil {
			return
		}
		at := tapped{*h.ClientID, kmsg.Key(h.Key)}
		if at.key == kmsg.SASLHandshake {
			logins++
		}
		p.mu.Lock()
		p.most[at] = max(p.most[at], logins)
		p.mu.Unlock()
	}
}
