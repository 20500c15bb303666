package sasl

import (
	"log/slog"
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

func TestDynamicChangesApplyAtTheNextStart(t *testing.T) {
	options := broker.Options{Properties: map[string]string{"log.dirs": t.TempDir()}}
	n := start(t, options)
	admin := kadm.NewClient(n.client(t, "PLAINTEXT"))
	for _, c := range []struct{ key, value, refusal string }{
		{plainKey, plainModule + `user_dave="topsecret4"`, "not terminated"},
		{"sasl.enabled.mechanisms", "GSSAPI", "Could not find a 'KafkaServer'"},
		{"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SASL:SSL,LONG:SSL,SHORT:SSL", "the next startup would fail"},
		{plainKey, plainModule + `user_dave="topsecret4";`, ""},
	} {
		r, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: c.key, Value: &c.value}}, 1)
		must.Succeed(t, err)
		if (r[0].Err == nil) != (c.refusal == "") || !strings.Contains(r[0].ErrMessage, c.refusal) {
			t.Errorf("%s: %v: %s", c.key, r[0].Err, r[0].ErrMessage)
		}
	}
	n.Stop(t)
	if !strings.Contains(n.Log(), "takes effect after a restart") {
		t.Error("the log does not say that the old passwords still work")
	}
	if n = start(t, options); n.admits(t, "PLAIN", "alice", "topsecret1") || !n.admits(t, "PLAIN", "dave", "topsecret4") {
		t.Error("the stored JAAS text does not replace that of the file")
	}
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
	props := properties(`listener.name.SASL.ssl.client.auth=required
listener.name.other.connections.max.reauth.ms=1
listener.name.sasl.PLAIN.connections.max.reauth.ms=1
listener.name.sasl.oauth.sasl.oauthbearer.expected.issuer=a
delegation.token.secret.key=${env:topsecret}`)
	log := start(t, broker.Options{Properties: props, LogLevel: slog.LevelWarn}).Log()
	for key := range props {
		if strings.Count(log, " key="+key+"\n") != 1 || strings.Count(log, " key=") != len(props) {
			t.Errorf("want one warning about %s, and none about other keys:\n%s", key, log)
		}
	}
}
