// Package acl tests access control on a running broker. It replays Kafka's responses, and runs Kafka with the tag
// oracle.
package acl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/rawclient"
	"tidemark/vfs"
)

const (
	admin    = "admin" // the super user
	password = "secret"
)

// server is Kafka or Tidemark, with one connection for each user.
type server struct {
	*node.Node
	addr   string // of the SASL listener
	conns  map[string]*rawclient.Conn
	values map[string]any // for the $names in requests
}

// newServer returns a broker that is not started yet.
func newServer(t *testing.T, kind node.Kind, overrides map[string]string) *server {
	n := node.NewStandalone(t, kind, node.Quick, settings(), overrides)
	s := &server{Node: n, addr: n.AddListener("SASL_PLAINTEXT", "SASL_PLAINTEXT"), conns: map[string]*rawclient.Conn{},
		values: map[string]any{}}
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

		"delegation.token.secret.key":           password,
		"offsets.topic.num.partitions":          "1",
		"transaction.state.log.num.partitions":  "1",
		"group.consumer.session.timeout.ms":     "900000",
		"group.consumer.max.session.timeout.ms": "900000",
	}
}

// tryTidemark starts a broker whose settings are overridden by o.Properties.
func tryTidemark(t *testing.T, o broker.Options) (*server, error) {
	s := newServer(t, node.InProcess{Configure: func(to *broker.Options) {
		to.ReadOnly, to.ClusterID, to.LogLevel = o.ReadOnly, o.ClusterID, cmp.Or(o.LogLevel, to.LogLevel)
	}}, o.Properties)
	if o.Properties["log.dirs"] == "" && o.ReadOnly == nil {
		s.FS = vfs.NewMem()
	}
	return s, s.TryStart(t)
}

func startTidemark(t *testing.T, o broker.Options) *server {
	t.Helper()
	s, err := tryTidemark(t, o)
	must.Succeed(t, err)
	return s
}

// send returns the response to a user's request, or nil if the broker closes the connection.
func (s *server) send(t *testing.T, user string, request kmsg.Request) kmsg.Response {
	t.Helper()
	c := s.conns[user]
	if c == nil {
		c = s.login(t, user)
	}
	response, err := c.RoundTrip(request)
	if errors.Is(err, io.EOF) {
		delete(s.conns, user)
		must.Succeed(t, c.Close())
		return nil
	} else if err != nil {
		t.Fatalf("%s sent %T%+[2]v: %v", user, request, err)
	}
	return response
}

func (s *server) login(t *testing.T, user string) *rawclient.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", s.addr)
	must.Succeed(t, err)
	c := rawclient.New(conn)
	s.conns[user] = c
	s.send(t, user, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	r := s.send(t, user, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + user + "\x00" + password)})
	if got := outcome(t, r); got != ok {
		t.Fatalf("login of %s: %s", user, got)
	}
	return c
}
