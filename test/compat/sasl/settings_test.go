package sasl

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/internal/java/jaas"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

const plainKey = "listener.name.sasl.plain.sasl.jaas.config"

func properties(lines string) map[string]string {
	props := map[string]string{}
	for line := range strings.SplitSeq(lines, "\n") {
		key, value, _ := strings.Cut(line, "=")
		props[key] = value
	}
	return props
}

func TestMistakesEndTheStart(t *testing.T) {
	const controller = "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\nsasl.enabled.mechanisms=PLAIN\n" +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT"
	for _, c := range []struct{ lines, want string }{
		{plainKey + "=\nsasl.jaas.config=" + plainModule + `user_a="topsecret";`, "Could not find a 'KafkaServer' or " +
			"'sasl.KafkaServer' entry in the JAAS configuration. System property 'java.security.auth.login.config' is not set"},
		{plainKey + "=" + plainModule + `user_a="topsecret"`, "not terminated by semi-colon\nwrite " + plainKey},
		{plainKey + `=com.example.Ldap required a="topsecret";`, `login module "com.example.Ldap" is not supported`},
		{plainKey + "=\ntidemark.jaas.file=missing.conf", "JAAS file missing.conf: "},
		{plainKey + "=" + plainModule + `user_a="${env:topsecret}";`, plainKey + ": no provider in config.providers"},
		{"super.users=User:${ADMIN}", "super.users: no provider in config.providers"},
		{plainKey + "=\ntidemark.jaas.file=" +
			certs.File(t, []byte("KafkaServer {"+plainModule+`user_a="${{topsecret}}";};`)),
			`"user_a" has a placeholder`},
		{"listener.name.SASL.ssl.client.auth=required", "the listener does not use TLS"},
		{"sasl.enabled.mechanisms=", "set sasl.enabled.mechanisms, whose default is GSSAPI"},
		{"sasl.enabled.mechanisms=plain", `sasl.enabled.mechanisms: "plain" is not supported`},
		{"listener.name.long.plain.connections.max.reauth.ms=1h", "Invalid value 1h for configuration"},
		{"inter.broker.listener.name=SASL", "sasl.mechanism.inter.broker.protocol must be included in sasl.enabled"},
		{controller, "'controller.KafkaServer' entry"},
		{controller + "\nlistener.name.controller.plain.sasl.jaas.config=" + plainModule + ";",
			"sasl.mechanism.controller.protocol must be included in sasl.enabled.mechanisms"},
	} {
		_, err := tryStart(t, broker.Options{Properties: properties(c.lines)})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s:\n got %v\nwant %s", c.lines, err, c.want)
		}
	}
}

// Each source names another user, which shows the one that counts.
func TestSourcesOfJAAS(t *testing.T) {
	section := func(name, user string) string {
		return name + " {\r\n" + scramModule + `user_scram="topsecret1";` + plainModule + "\r\nuser_" + user +
			`="${password}";` + "\r\n};\r\n"
	}
	common := certs.File(t, []byte("\ufeff"+section("KafkaServer", "common")+section("long.KafkaServer", "long")))
	utf16 := strings.Join(strings.Split(section("KafkaServer", "common")+section("sasl.KafkaServer", "own"), ""), "\x00")
	own := certs.File(t, []byte("\xff\xfe"+utf16+"\x00"))
	for want, lines := range map[string]string{
		"alice": "tidemark.jaas.file=" + own, "common": plainKey + "=", "own": plainKey + "=\ntidemark.jaas.file=" + own,
	} {
		n := start(t, broker.Options{Properties: properties(lines),
			SystemProperties: map[string]string{jaas.FileProperty: common, "password": "topsecret1"}})
		for _, user := range []string{"alice", "common", "own", "long", "scram"} {
			if got := n.admits(t, "PLAIN", user, "topsecret1"); got != (user == want) {
				t.Errorf("%s:\nadmits %s: %v", lines, user, got)
			}
		}
	}
}

func TestDynamicChangesThatNeedARestartAreRejected(t *testing.T) {
	options := broker.Options{Properties: map[string]string{"log.dirs": t.TempDir()}}
	n := start(t, options)
	admin := kadm.NewClient(n.client(t, "PLAINTEXT"))
	for key, value := range map[string]string{
		plainKey:                         plainModule + `user_dave="topsecret4";`,
		"sasl.enabled.mechanisms":        "PLAIN",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SSL,LONG:SSL,SHORT:SSL",
		"listeners":                      "PLAINTEXT://" + n.Addr,
	} {
		changes := []kadm.AlterConfig{{Name: key, Value: &value}}
		for _, r := range slices.Concat(must.Value(admin.AlterBrokerConfigs(t.Context(), changes, 1)),
			must.Value(admin.AlterBrokerConfigsState(t.Context(), changes, 1))) {
			if r.Err == nil || !strings.HasPrefix(r.ErrMessage, key+" cannot be changed while the broker runs") {
				t.Errorf("%s: %v: %s", key, r.Err, r.ErrMessage)
			}
		}
	}
	n.Stop(t)
	if n = start(t, options); !n.admits(t, "PLAIN", "alice", "topsecret1") || n.admits(t, "PLAIN", "dave", "topsecret4") {
		t.Error("a rejected JAAS config applies after a restart")
	}
}

func TestPlaceholderIsNoPasswordOfAnInitialUser(t *testing.T) {
	_, err := tryStart(t, broker.Options{FirstUsers: map[string]string{"admin": "${topsecret}"}})
	if err == nil || !strings.Contains(err.Error(), "initial user admin: no provider") {
		t.Errorf("got %v", err)
	}
}

func TestDeletingAUserClosesItsConnections(t *testing.T) {
	n := start(t, broker.Options{FirstUsers: map[string]string{"alice": "topsecret1", "bob": "topsecret1"}})
	conns := map[string]*conn{}
	for _, login := range []string{"alice SCRAM-SHA-256", "alice SCRAM-SHA-512", "alice PLAIN", "bob SCRAM-SHA-256"} {
		user, mechanism, _ := strings.Cut(login, " ")
		conns[login] = dial(t, n.addresses["SASL"])
		conns[login].handshake(1, mechanism)
		conns[login].logIn(user, "topsecret1")
	}
	expect := func(when string, wantClosed ...string) {
		t.Helper()
		for login, c := range conns {
			if got := c.run("ask ListGroups 0") == closed; got != slices.Contains(wantClosed, login) {
				t.Errorf("%s, the connection of %s is closed: %v", when, login, got)
			}
		}
	}
	n.setUser(t, "alice", "topsecret2")
	expect("after a change of the password")
	admin := kadm.NewClient(n.client(t, "PLAINTEXT"))
	must.Value(admin.AlterUserSCRAMs(t.Context(), []kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil))
	expect("after the deletion of one mechanism", "alice SCRAM-SHA-256")
	n.setUser(t, "bob", "")
	n.setUser(t, "bob", "topsecret1")
	expect("after a user is deleted and created again", "alice SCRAM-SHA-256", "bob SCRAM-SHA-256")
}

func TestUsersAcrossRestarts(t *testing.T) {
	dir := t.TempDir()
	options := broker.Options{Properties: map[string]string{"log.dirs": dir},
		FirstUsers: map[string]string{"kept": "topsecret3", "changed": "topsecret3", "deleted": "topsecret3"}}
	want := map[string]bool{"kept": true, "changed": false, "deleted": false}
	n := start(t, options)
	_, err := kadm.NewClient(n.client(t, "PLAINTEXT")).CreateTopic(t.Context(), 1, 1, nil, "t")
	must.Succeed(t, err)
	n.setUser(t, "changed", "topsecret4")
	n.setUser(t, "deleted", "")
	n.expectUsers(t, want)
	salt := n.saltOf(t, "unknown")
	n.Stop(t)

	n = start(t, options)
	n.expectUsers(t, want)
	if !strings.Contains(n.Log(), `users="[changed deleted]"`) {
		t.Errorf("no warning about the initial users that have no effect:\n%s", n.Log())
	}
	if n.saltOf(t, "unknown") != salt {
		t.Error("a restart changes the salt of an unknown user, which gives it away")
	}
	n.Stop(t)
	start(t, broker.Options{ReadOnly: []string{dir}}).expectUsers(t, want)
}

func (n *server) saltOf(t *testing.T, user string) string {
	c := dial(t, n.addresses["SASL"])
	c.handshake(1, "SCRAM-SHA-256")
	challenge, _, _ := c.send([]byte("n,,n=" + user + ",r=x"))
	return strings.Split(string(challenge), ",")[1]
}

// Kafka ignores these mistakes too, but each one leaves a listener less protected than it seems.
func TestSettingsWithoutEffectAreNamed(t *testing.T) {
	props := properties(`listener.name.SASL.ssl.client.auth=requested
listener.name.other.connections.max.reauth.ms=1
listener.name.sasl.PLAIN.connections.max.reauth.ms=1
listener.name.sasl.oauth.sasl.oauthbearer.expected.issuer=a`)
	log := start(t, broker.Options{Properties: props, LogLevel: slog.LevelWarn}).Log()
	for key := range props {
		if strings.Count(log, " key="+key+"\n") != 1 || strings.Count(log, " key=") != len(props) {
			t.Errorf("want one warning about %s, and none about other keys:\n%s", key, log)
		}
	}
}
