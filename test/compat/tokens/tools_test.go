//go:build oracle

package tokens

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/java/jaas"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/kdc"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// clients runs Kafka's tools and Tidemark's with the same files and the same KAFKA_OPTS.
type clients struct {
	kafka         *oracle.Kafka
	kdc           *kdc.KDC
	serviceKeytab string
	fill          *strings.Replacer // the variables of testdata/logins.txt
}

// newClients also adds Kerberos to the setup.
func newClients(t *testing.T, su *setup) *clients {
	c := &clients{kdc: kdc.Start(t)}
	c.serviceKeytab = c.kdc.Keytab(t, kdc.Service)
	c.kdc.Keytab(t, "web/localhost")
	su.settings["listener.name.login.sasl.enabled.mechanisms"] += ",GSSAPI"
	su.set("", "listener.name.login.gssapi.sasl.jaas.config="+kdc.JAAS(kdc.Service, c.serviceKeytab),
		"sasl.kerberos.service.name=kafka",
		`sasl.kerberos.principal.to.local.rules=RULE:[2:$2-$1@$0](.*-app@.*)s/@.*///U,DEFAULT`)
	file := func(text string) string { return certs.File(t, []byte(text)) }
	der, err := x509.MarshalPKCS8PrivateKey(su.issuer.Key.Private)
	must.Succeed(t, err)
	key := certs.File(t, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	good, foreign := file(su.issuer.Token("filed")), file(su.issuer.Key.Sign(issuer.Claims("x", claims{"aud": "web"})))
	template := file(`{"header": {"kid": "first"}, "payload": {"sub": "templated"}}`)
	keytab, stale := c.kdc.Keytab(t, "alice"), c.kdc.Keytab(t, "stale")
	c.kdc.Rekey(t, "stale", stale+".new")
	c.fill = strings.NewReplacer("$S.", security, "$URL", su.issuer.TokenURL, "$TOKEN", good, "$FOREIGN", foreign,
		"$PEM", key, "$TEMPLATE", template, "$KEYTAB", keytab, "$STALE", stale, "$APP", c.kdc.Keytab(t, "app/node1"),
		"$CACHE", c.kdc.TicketCache(t, "alice", keytab),
		"$KRB5", "sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required",
		"$BEARER", "sasl.mechanism=OAUTHBEARER\nsasl.jaas.config="+security+"oauthbearer.OAuthBearerLoginModule required",
		"$HANDLER", "sasl.login.callback.handler.class="+security+"oauthbearer.OAuthBearerLoginCallbackHandler")
	options := []string{c.kdc.JavaOption(), su.issuer.JavaOption("file:"+su.keyFile, "file://"+good, "file://"+foreign),
		"-Dorg.apache.kafka.sasl.oauthbearer.allowed.files=" + good + "," + key + "," + template,
		"-Djava.security.auth.login.config=" + file("// for tools\r\nKafkaClient {\r\n  "+security+
			"plain.PlainLoginModule required\r\n  username=\"dave\" password=\"pw\";\r\n};\r\n")}
	t.Setenv("KAFKA_OPTS", strings.Join(options, " "))
	su.system = jaas.SystemProperties(strings.Join(options, " "))
	c.kafka = oracle.Get(t, oracle.Version).WithOptions(t, options...)
	return c
}

var (
	varying = regexp.MustCompile(`\S{22} \S{86}==|[\w+/]{86}=*|tokenId : .*|\d{4}-\d\d-\d\dT\d\d:\d\d`)
	// noise is stack frames, log lines, and the usage.
	noise = regexp.MustCompile(`(?m)^\s+(at |\.\.\. \d).*\n|^\[\d{4}-.*\n|^Option +Description(?s:.*)`)
)

// run runs one of the two versions of a tool. Java's clients also log from other threads, which is left out.
func (c *clients) run(t *testing.T, java bool, args ...string) (r proc.Result) {
	if java {
		r = c.kafka.Tool(t, args[0], args[1:]...)
	} else {
		r = proc.Run(t, "", proc.Tidemark(t), args...)
	}
	r.Stdout, r.Stderr = varying.ReplaceAllString(r.Stdout, "…"), noise.ReplaceAllString(r.Stderr, "")
	return r
}

func (c *clients) config(t *testing.T, lines string) string {
	return certs.File(t, []byte("security.protocol=SASL_PLAINTEXT\n"+c.fill.Replace(lines)))
}

func (c *clients) compareCommandLines(t *testing.T, theirs, ours *server) {
	session := func(java bool, on *server) map[string]proc.Result {
		s, results := newScript(t, on), map[string]proc.Result{}
		hmac := credentials(s.create("dave", "", -1, "User:only")).Pass
		fill := strings.NewReplacer("HMAC", hmac, "UNPADDED", strings.TrimRight(hmac, "="),
			"LOGIN", "--bootstrap-server "+on.addr["LOGIN"]+" --command-config "+c.config(t, "sasl.mechanism=PLAIN"),
			"ADDR", "--bootstrap-server "+on.addr["PLAINTEXT"])
		for line := range strings.Lines(read(t, "../tools/testdata/tokens.tsv")) {
			if !strings.HasPrefix(line, "#") {
				results[line] = c.run(t, java, strings.Fields(fill.Replace(line))...)
				if results[line].Exit == 0 {
					s.settle()
				}
			}
		}
		return results
	}
	want := session(true, theirs)
	for name, got := range map[string]map[string]proc.Result{"Tidemark's tool on Kafka": session(false, theirs),
		"Kafka's tool on Tidemark": session(true, ours), "Tidemark's tool on Tidemark": session(false, ours)} {
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s (-Kafka's tool on Kafka):\n%s", name, d)
		}
	}
	r := c.run(t, false, "kafka-delegation-tokens", "--describe", "--bootstrap-server", theirs.addr["LOGIN"],
		"--command-config", c.config(t, "sasl.mechanism=PLAIN"))
	if !strings.Contains(r.Stdout, "User:dave") {
		t.Errorf("--describe without an owner does not list the caller's tokens: %+v", r)
	}
}

// expect creates a token, because the output names the user who logged in.
func (c *clients) expect(t *testing.T, addr, settings, want string) {
	t.Helper()
	status := 1
	if strings.HasPrefix(want, "User:") {
		want, status = want+" ", 0
	}
	for _, java := range []bool{true, false} {
		r := c.run(t, java, "kafka-delegation-tokens", "--create", "--max-life-time-period", "-1",
			"--bootstrap-server", addr, "--command-config", c.config(t, settings))
		if output := r.Stdout + r.Stderr; r.Exit != status || !strings.Contains(output, want) ||
			strings.Contains(output, "topsecret") {
			t.Errorf("Java %t:\n%s\nwant %q, got status %d:\n%s", java, settings, want, r.Exit, output)
		}
	}
}

func (c *clients) compareLogins(t *testing.T, theirs, ours *server) {
	for name, on := range map[string]*server{"Kafka": theirs, "Tidemark": ours} {
		t.Run(name, func(t *testing.T) {
			c.kafka.MustTool(t, "kafka-configs", "--bootstrap-server", on.addr["PLAINTEXT"], "--alter", "--user", "sam",
				"--add-config", "SCRAM-SHA-512=[password=pw]")
			k := credentials(newScript(t, on).create("alice", "", -1))
			holder := fmt.Sprintf("username=%q password=%q", k.User, k.Pass)
			for _, block := range strings.Split(read(t, "testdata/logins.txt"), "\n\n")[1:] {
				head, settings, _ := strings.Cut(block, "\n")
				listener, want, _ := strings.Cut(head, " ")
				c.expect(t, on.addr[listener], strings.ReplaceAll(settings, "$HOLDER", holder), want)
			}
			c.produceAndConsume(t, on)
		})
	}
}

// Kafka's tool retries this login for a minute, and then reports only a timeout.
func (c *clients) nameUnknownService(t *testing.T, on *server) {
	r := c.run(t, false, "kafka-topics", "--list", "--bootstrap-server", on.addr["LOGIN"], "--command-config",
		c.config(t, `$KRB5 useTicketCache=true ticketCache="$CACHE" serviceName=unknown;`))
	if r.Exit != 1 || !strings.Contains(r.Stderr, "Server not found in Kerberos database") {
		t.Errorf("%+v", r)
	}
}

// Producers and consumers open several connections, and each needs a fresh login.
func (c *clients) produceAndConsume(t *testing.T, on *server) {
	s := newScript(t, on)
	s.allow("alice", kmsg.ACLOperationAll, kmsg.ACLResourceTypeTopic, "*")
	k := credentials(s.create("alice", "", -1))
	for topic, settings := range map[string]string{
		"kerberos": `$KRB5 useKeyTab=true keyTab="$KEYTAB" principal=alice serviceName=kafka;`,
		"oauth":    "$BEARER clientId=alice clientSecret=alice-secret;\n$HANDLER\nsasl.oauthbearer.token.endpoint.url=$URL",
		"token": fmt.Sprintf("sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=$S.scram.ScramLoginModule required "+
			"username=%q password=%q tokenauth=true;", k.User, k.Pass),
	} {
		var r proc.Result
		for _, line := range []string{"kafka-topics --create", "kafka-console-producer",
			"kafka-console-consumer --partition 0 --offset earliest --max-messages 1"} {
			r = proc.Run(t, "hello\n", proc.Tidemark(t), append(strings.Fields(line), "--topic", topic,
				"--bootstrap-server", on.addr["LOGIN"], "--command-config", c.config(t, settings))...)
			if r.Exit != 0 || strings.Contains(r.Stderr, "no effect") {
				t.Fatalf("%s, %s: %+v", topic, line, r)
			}
			s.settle()
		}
		if r.Stdout != "hello\n" {
			t.Errorf("%s: %+v", topic, r)
		}
	}
}

// The running broker takes over new keys of each supported type.
func (c *clients) rotateServiceKeys(t *testing.T, on *server) {
	for _, kind := range []string{"aes128-cts", "aes128-sha2", "aes256-sha2"} {
		c.kdc.Rekey(t, kdc.Service, c.serviceKeytab, "-e", kind)
		keytab := c.kdc.Keytab(t, kind) + ".new"
		c.kdc.Rekey(t, kind, keytab, "-e", kind)
		c.expect(t, on.addr["LOGIN"], "sasl.kerberos.service.name=kafka\nsasl.jaas.config="+kdc.JAAS(kind, keytab),
			"User:"+kind)
	}
}
