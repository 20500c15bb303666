// Package tls tests TLS listeners over sockets. With the build tag "oracle", Kafka must pass the same cases.
package tls

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// site is a broker with a listener for each way to set up TLS.
type site struct {
	kafka    bool
	ca, own  *certs.Certificate
	ports    map[string]int // by listener
	settings map[string]string
	secrets  string // the file of the config provider
	admin    *kadm.Client
}

var listeners = []string{"PLAINTEXT:PLAINTEXT", "ONEWAY:SSL", "REQUIRED:SSL", "REQUESTED:SSL", "NARROW:SSL",
	"RELOADED:SSL", "LOGIN:SASL_SSL", "BOTH:SASL_SSL", "CLEAR:SASL_PLAINTEXT", "CONTROLLER:PLAINTEXT"}

const siteSettings = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
allow.everyone.if.no.acl.found=true
auto.create.topics.enable=false
config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.keystore.password=${file:SECRETS:password}
ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN
listener.name.oneway.ssl.client.auth=none
listener.name.requested.ssl.client.auth=requested
listener.name.requested.ssl.principal.mapping.rules=RULE:^CN=(.*?),O=Lab.*$/$1/L
listener.name.narrow.ssl.client.auth=none
listener.name.narrow.ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1
listener.name.narrow.ssl.cipher.suites=TLS_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA
listener.name.both.ssl.client.auth=required
listener.name.both.plain.sasl.jaas.config=JAAS
listener.name.login.plain.sasl.jaas.config=JAAS
listener.name.clear.plain.sasl.jaas.config=JAAS`

func newSite(t *testing.T) *site {
	s := &site{ca: certs.NewCA(t), ports: map[string]int{}, secrets: certs.File(t, []byte("password="+certs.Password))}
	s.own = s.ca.Issue(t, "broker", func(r *certs.Request) {
		r.Key, r.IPAddresses = must(rsa.GenerateKey(rand.Reader, 2048)), nil
	})
	s.settings = s.ca.Settings(t, certs.PKCS12, s.own)
	text := strings.NewReplacer("SECRETS", s.secrets, "JAAS",
		`org.apache.kafka.common.security.plain.PlainLoginModule required user_carol="topsecret";`).Replace(siteSettings)
	for line := range strings.SplitSeq(text, "\n") {
		key, value, _ := strings.Cut(line, "=")
		s.settings[key] = value
	}
	var bound []string
	for i, port := range proc.FreePorts(t, len(listeners)) {
		name, _, _ := strings.Cut(listeners[i], ":")
		s.ports[name] = port
		bound = append(bound, name+"://"+s.address(name))
	}
	s.settings["listeners"] = strings.Join(bound, ",")
	s.settings["advertised.listeners"] = strings.ReplaceAll(s.settings["listeners"], "127.0.0.1", "localhost")
	s.settings["listener.security.protocol.map"] = strings.Join(listeners, ",")
	s.settings["controller.quorum.voters"] = "1@" + s.address("CONTROLLER")
	return s
}

func (s *site) address(listener string) string { return fmt.Sprint("127.0.0.1:", s.ports[listener]) }

// startTidemark returns a function that stops the broker and returns its log.
func (s *site) startTidemark(t *testing.T, dir string) (stop func() string) {
	s.settings["log.dirs"], s.settings["tidemark.admin.listener"] = dir, ""
	log := must(os.Create(t.TempDir() + "/log"))
	b := must(broker.Start(t.Context(), broker.Options{Properties: s.settings,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))}))
	stop = func() string {
		if err := b.Stop(context.Background()); err != nil {
			t.Error(err)
		}
		_ = log.Close()
		return string(must(os.ReadFile(log.Name())))
	}
	t.Cleanup(func() { stop() })
	s.connect(t)
	return stop
}

const (
	anonymous = "ANONYMOUS"
	aliceDN   = `CN=Alice,O=Lab\, Inc.`
	bobDN     = "1.2.840.113549.1.9.1=#0c03624063,CN=bob"
	refused   = "refused"
)

// users are the principals that the tests can recognize. Each may describe only the topic with its number.
var users = []string{aliceDN, bobDN, "alice", "carol", anonymous}

func (s *site) connect(t *testing.T) {
	s.admin = must(kadm.NewOptClient(kgo.SeedBrokers(s.address("PLAINTEXT"))))
	t.Cleanup(s.admin.Close)
	for i, user := range users {
		acl := kadm.NewACLs().Allow("User:" + user).AllowHosts("*").Topics(fmt.Sprint(i)).Operations(kadm.OpDescribe)
		must(s.admin.CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral)))
	}
	conn, secure := s.dial(t, "PLAINTEXT"), s.ca.ClientConfig(s.ca.Issue(t, "unknown"))
	eventually.True(t, "the ACLs", func() bool {
		return userOf(conn) == anonymous && userOf(tls.Client(s.dial(t, "REQUIRED"), secure)) == ""
	})
}

func (s *site) dial(t *testing.T, listener string) net.Conn {
	conn := must(net.Dial("tcp", s.address(listener)))
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(2 * proc.Patience))
	return conn
}

func frame(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)
}

// ask returns nil if the connection fails. The request must have a version without tagged fields.
func ask(conn net.Conn, request kmsg.Request) kmsg.Response {
	var size int32
	if _, err := conn.Write(frame(request)); err != nil || binary.Read(conn, binary.BigEndian, &size) != nil {
		return nil
	}
	body, response := make([]byte, size), request.ResponseKind()
	if _, err := io.ReadFull(conn, body); err != nil || response.ReadFrom(body[4:]) != nil {
		return nil
	}
	return response
}

// userOf finds out whose rights a connection has.
func userOf(conn net.Conn) (user string) {
	for i, name := range users {
		topics := []kmsg.MetadataRequestTopic{{Topic: new(fmt.Sprint(i))}}
		response, answered := ask(conn, &kmsg.MetadataRequest{Version: 4, Topics: topics}).(*kmsg.MetadataResponse)
		if !answered {
			return refused
		}
		if response.Topics[0].ErrorCode != kerr.TopicAuthorizationFailed.Code {
			user += name
		}
	}
	return user
}
