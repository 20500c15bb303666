// Package acl tests access control on a running broker. With the tag oracle, Kafka gets the same requests.
package acl

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

const (
	admin    = "admin" // the super user
	password = "secret"
)

// server is Kafka or Tidemark, with one connection for each user.
type server struct {
	addr   string // of the SASL listener
	log    func() string
	stop   func()
	conns  map[string]net.Conn
	values map[string]any // for the $names in requests
}

func newServer(t *testing.T, addr string, log func() string, stop func()) *server {
	s := &server{addr: addr, log: log, stop: stop, conns: map[string]net.Conn{}, values: map[string]any{}}
	t.Cleanup(func() {
		for _, c := range s.conns {
			_ = c.Close()
		}
	})
	return s
}

// settings returns what both brokers get. Kafka's broker and controller talk to each other as User:ANONYMOUS.
func settings() map[string]string {
	jaas := "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, u := range append(users(), user{name: admin}) {
		jaas += fmt.Sprintf(" user_%s=%q", u.name, password)
	}
	return map[string]string{
		"authorizer.class.name":   config.StandardAuthorizer,
		"super.users":             "User:ANONYMOUS; User:" + admin,
		"sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": jaas + ";",

		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",

		"delegation.token.secret.key":           password,
		"offsets.topic.num.partitions":          "1",
		"transaction.state.log.num.partitions":  "1",
		"group.consumer.session.timeout.ms":     "900000",
		"group.consumer.max.session.timeout.ms": "900000",
	}
}

// lines collects a broker's log.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// tryTidemark starts a broker whose settings are overridden by o.Properties.
func tryTidemark(t *testing.T, o broker.Options) (*server, error) {
	props, log := settings(), &lines{}
	props["listeners"], props["tidemark.admin.listener"] = "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", ""
	maps.Copy(props, o.Properties)
	o.Properties, o.Logger = props, slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: o.LogLevel}))
	if props["log.dirs"] == "" && o.ReadOnly == nil {
		props["log.dirs"], o.FS = "/data", vfs.NewMem()
	}
	b, err := broker.Start(t.Context(), o)
	if err != nil {
		return nil, err
	}
	stop := func() { check(t, b.Stop(context.Background())) }
	t.Cleanup(stop)
	return newServer(t, b.Addresses()[0], log.String, stop), nil
}

func startTidemark(t *testing.T, o broker.Options) *server {
	t.Helper()
	s, err := tryTidemark(t, o)
	check(t, err)
	return s
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// send returns the response to a user's request, or nil if the broker closes the connection.
func (s *server) send(t *testing.T, user string, request kmsg.Request) kmsg.Response {
	t.Helper()
	c := s.conns[user]
	if c == nil {
		c = s.login(t, user)
	}
	check(t, c.SetDeadline(time.Now().Add(proc.Patience)))
	_, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, request, 1))
	check(t, err)
	var size int32
	if err = binary.Read(c, binary.BigEndian, &size); errors.Is(err, io.EOF) {
		delete(s.conns, user)
		check(t, c.Close())
		return nil
	} else if err != nil {
		t.Fatalf("%s sent %T%+[2]v: %v", user, request, err)
	}
	frame := make([]byte, size)
	_, err = io.ReadFull(c, frame)
	check(t, err)
	response, header := request.ResponseKind(), 4
	if response.IsFlexible() {
		header++
	}
	check(t, response.ReadFrom(frame[header:]))
	return response
}

func (s *server) login(t *testing.T, user string) (c net.Conn) {
	t.Helper()
	eventually.True(t, "the SASL listener", func() bool { // Kafka opens its listeners one by one
		var err error
		c, err = net.Dial("tcp", s.addr)
		return err == nil
	})
	s.conns[user] = c
	s.send(t, user, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	r := s.send(t, user, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
	if got := outcome(t, r); got != ok {
		t.Fatalf("login of %s: %s", user, got)
	}
	return c
}
