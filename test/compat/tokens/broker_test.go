// Package tokens tests OAUTHBEARER, delegation tokens and Kerberos on a running broker. The transcripts in testdata are
// Kafka's responses; the tests with the tag oracle check them, and write them if -rewrite is given.
package tokens

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"github.com/google/go-cmp/cmp"

	"tidemark/internal/broker"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
)

const (
	security  = "org.apache.kafka.common.security."
	secretKey = "delegation.token.secret.key"
)

// setup holds what all brokers of a test share.
type setup struct {
	issuer   *issuer.Issuer
	rsa      issuer.Key
	keyFile  string
	settings map[string]string
	system   map[string]string
}

// newSetup describes a broker with these listeners:
//
// - PLAINTEXT, whose clients are super users
// - LOGIN, with PLAIN, SCRAM, and OAUTHBEARER with keys from the issuer
// - FILE, with keys from a file, no expected audience, and the subject in the claim "email"
// - UNSIGNED, which wants the scope "read"
func newSetup(t *testing.T) *setup {
	su := &setup{issuer: issuer.Start(t), rsa: issuer.NewKey(t, "rsa", jose.RS256)}
	su.issuer.Publish(su.issuer.Key, su.rsa)
	su.keyFile = certs.File(t, issuer.JWKS(su.issuer.Key))
	const bearer = security + "oauthbearer.OAuthBearer"
	su.settings = su.issuer.BrokerSettings("LOGIN")
	su.set("", secretKey+"=topsecret", "super.users=User:ANONYMOUS", "connection.failed.authentication.delay.ms=0",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"sasl.enabled.mechanisms=OAUTHBEARER", "tidemark.oauth.unsecured=true", "tidemark.admin.listener=")
	su.set("listener.name.login.", "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"sasl.oauthbearer.clock.skew.seconds=600",
		"plain.sasl.jaas.config="+security+"plain.PlainLoginModule required user_alice=pw user_bob=pw user_carol=pw "+
			"user_dave=pw user_erin=pw;",
		"plain.sasl.server.callback.handler.class="+security+"plain.internals.PlainServerCallbackHandler",
		"scram-sha-256.sasl.jaas.config="+security+"scram.ScramLoginModule required;",
		"scram-sha-512.sasl.jaas.config="+security+"scram.ScramLoginModule required;")
	su.set("listener.name.file.oauthbearer.sasl.", "jaas.config="+bearer+"LoginModule required;",
		"server.callback.handler.class="+bearer+"ValidatorCallbackHandler",
		"oauthbearer.jwks.endpoint.url=file:"+su.keyFile, "oauthbearer.sub.claim.name=email",
		"oauthbearer.allow.unverified.issuer=true", "oauthbearer.allow.unverified.audience=true")
	su.set("listener.name.unsigned.oauthbearer.sasl.", "jaas.config="+bearer+"LoginModule required "+
		"unsecuredLoginStringClaim_sub=broker unsecuredValidatorRequiredScope=read;")
	return su
}

func (su *setup) set(prefix string, lines ...string) {
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		su.settings[prefix+key] = value
	}
}

// server is Kafka or Tidemark.
type server struct {
	*node.Node
	addr map[string]string // by listener
}

func (su *setup) newServer(t *testing.T, kind node.Kind, dir string) *server {
	n := node.New(t, kind, node.Quick, su.settings, map[string]string{"log.dirs": dir})
	s := &server{n, map[string]string{"PLAINTEXT": n.Addr}}
	for _, name := range []string{"LOGIN", "FILE", "UNSIGNED"} {
		s.addr[name] = n.AddListener(name, "SASL_PLAINTEXT")
	}
	return s
}

func (su *setup) tidemark(t *testing.T, dir string) *server {
	t.Helper()
	s, err := su.tryTidemark(t, dir)
	must.Succeed(t, err)
	return s
}

func (su *setup) tryTidemark(t *testing.T, dir string) (*server, error) {
	s := su.newServer(t, node.InProcess{Configure: func(o *broker.Options) {
		o.SystemProperties, o.LogLevel = su.system, slog.LevelDebug
	}}, dir)
	return s, s.TryStart(t)
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	must.Succeed(t, err)
	return string(data)
}

func compare(t *testing.T, name, transcript string) {
	t.Helper()
	recorded := read(t, filepath.Join("testdata", name))
	if d := cmp.Diff(strings.Split(recorded, "\n"), strings.Split(transcript, "\n")); d != "" {
		t.Errorf("%s (-recorded +got):\n%s", name, d)
	}
}
