// Package tokens tests OAUTHBEARER, delegation tokens and Kerberos on a running broker. The transcripts in testdata are
// Kafka's answers; the tests with the tag oracle check them, and write them if -rewrite is given.
package tokens

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/go-cmp/cmp"

	"tidemark/internal/broker"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/proc"
)

const (
	security  = "org.apache.kafka.common.security."
	secretKey = "delegation.token.secret.key"
)

// world holds what all brokers of a test share.
type world struct {
	issuer   *issuer.Issuer
	rsa      issuer.Key
	keyFile  string
	settings map[string]string
	system   map[string]string
}

// newWorld describes a broker with these listeners:
//
// - PLAINTEXT, whose clients are super users
// - LOGIN, with PLAIN, SCRAM, and OAUTHBEARER with keys from the issuer
// - FILE, with keys from a file, no expected audience, and the subject in the claim "email"
// - UNSIGNED, which wants the scope "read"
func newWorld(t *testing.T) *world {
	w := &world{issuer: issuer.Start(t), rsa: issuer.NewKey(t, "rsa", jose.RS256)}
	w.issuer.Publish(w.issuer.Key, w.rsa)
	w.keyFile = certs.File(t, issuer.JWKS(w.issuer.Key))
	const bearer = security + "oauthbearer.OAuthBearer"
	w.settings = w.issuer.BrokerSettings("LOGIN")
	w.set("", secretKey+"=topsecret", "super.users=User:ANONYMOUS", "connection.failed.authentication.delay.ms=0",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "node.id=1",
		"process.roles=broker,controller", "controller.listener.names=CONTROLLER", "sasl.enabled.mechanisms=OAUTHBEARER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT,"+
			"FILE:SASL_PLAINTEXT,UNSIGNED:SASL_PLAINTEXT", "tidemark.oauth.unsecured=true", "tidemark.admin.listener=")
	w.set("listener.name.login.", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"sasl.oauthbearer.clock.skew.seconds=600",
		"plain.sasl.jaas.config="+security+"plain.PlainLoginModule required user_alice=pw user_bob=pw user_carol=pw "+
			"user_dave=pw user_erin=pw;",
		"plain.sasl.server.callback.handler.class="+security+"plain.internals.PlainServerCallbackHandler",
		"scram-sha-256.sasl.jaas.config="+security+"scram.ScramLoginModule required;",
		"scram-sha-512.sasl.jaas.config="+security+"scram.ScramLoginModule required;")
	w.set("listener.name.file.oauthbearer.sasl.", "jaas.config="+bearer+"LoginModule required;",
		"server.callback.handler.class="+bearer+"ValidatorCallbackHandler",
		"oauthbearer.jwks.endpoint.url=file:"+w.keyFile, "oauthbearer.sub.claim.name=email")
	w.set("listener.name.unsigned.oauthbearer.sasl.", "jaas.config="+bearer+"LoginModule required "+
		"unsecuredLoginStringClaim_sub=broker unsecuredValidatorRequiredScope=read;")
	return w
}

func (w *world) set(prefix string, lines ...string) {
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		w.settings[prefix+key] = value
	}
}

// server is Kafka or Tidemark.
type server struct {
	addr     map[string]string // by listener
	port     int               // of PLAINTEXT
	settings map[string]string
	log      string // the file of Tidemark's log
	stop     func()
}

func (w *world) plan(t *testing.T, dir string) *server {
	ports := proc.FreePorts(t, 5)
	s := &server{addr: map[string]string{}, port: ports[0], settings: maps.Clone(w.settings)}
	var listeners []string
	for i, name := range []string{"PLAINTEXT", "LOGIN", "FILE", "UNSIGNED", "CONTROLLER"} {
		s.addr[name] = fmt.Sprintf("127.0.0.1:%d", ports[i])
		listeners = append(listeners, name+"://"+s.addr[name])
	}
	s.settings["listeners"] = strings.Join(listeners, ",")
	s.settings["advertised.listeners"] = strings.Join(listeners[:4], ",")
	s.settings["controller.quorum.voters"], s.settings["log.dirs"] = "1@"+s.addr["CONTROLLER"], dir
	return s
}

func (w *world) tidemark(t *testing.T, dir string) *server {
	t.Helper()
	s, err := w.tryTidemark(t, dir)
	check(t, err)
	return s
}

func (w *world) tryTidemark(t *testing.T, dir string) (*server, error) {
	s := w.plan(t, dir)
	s.log = filepath.Join(t.TempDir(), "log")
	log, err := os.Create(s.log)
	check(t, err)
	t.Cleanup(func() { check(t, log.Close()) })
	b, err := broker.Start(t.Context(), broker.Options{Properties: s.settings, SystemProperties: w.system,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	if err == nil {
		s.stop = func() { check(t, b.Stop(context.Background())) }
		t.Cleanup(s.stop)
	}
	return s, err
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	check(t, err)
	return string(data)
}

func compare(t *testing.T, name, transcript string) {
	t.Helper()
	recorded := read(t, filepath.Join("testdata", name))
	if d := cmp.Diff(strings.Split(recorded, "\n"), strings.Split(transcript, "\n")); d != "" {
		t.Errorf("%s (-recorded +got):\n%s", name, d)
	}
}
