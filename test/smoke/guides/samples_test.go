//go:build oracle

package guides

import (
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/kdc"
	"tidemark/test/harness/must"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// TestSamples runs testdata/samples.txt, which explains its format. Each sample runs twice: as it stands, and with the
// settings of a combined Kafka node in files saved on Windows.
func TestSamples(t *testing.T) {
	site := newSite(t)
	for _, text := range strings.Split(read(t, "testdata/samples.txt"), "\n=== ")[1:] {
		steps := strings.Split(text, "\n--- ")
		for _, form := range []string{"alone", "node"} {
			t.Run(steps[0]+"/"+form, func(t *testing.T) {
				s := &sample{t: t, values: maps.Clone(site), dir: namelessDir(t), node: form == "node"}
				for i, port := range proc.FreePorts(t, 4) {
					s.values[string("ABCD"[i])] = fmt.Sprint("localhost:", port)
				}
				for _, step := range steps[1:] {
					head, body, _ := strings.Cut(s.fill(step), "\n")
					verb, argument, _ := strings.Cut(head, " ")
					s.do(verb, argument, body+"\n")
				}
			})
		}
	}
}

// namelessDir is t.TempDir without the test's name, which the log would repeat and a sample's pattern could match.
func namelessDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "")
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(dir)) })
	return dir
}

// newSite creates what the samples leave to their reader: stores, keytabs, a KDC and an identity provider.
func newSite(t *testing.T) map[string]string {
	ca, realm, provider := certs.NewCA(t), kdc.Start(t), issuer.Start(t)
	broker, keytab := ca.Issue(t, "broker"), realm.Keytab(t, "ann")
	t.Setenv("KRB5_CONFIG", realm.Config)
	t.Setenv("KRB5CCNAME", realm.TicketCache(t, "ann", keytab))
	store := func(kind string, data []byte) string {
		return fmt.Sprintf("ssl.%s.location=%s\nssl.%[1]s.password=%[3]s", kind, certs.File(t, data), certs.Password)
	}
	keys := func(c *certs.Certificate) string { // keytool writes PKCS12, whatever the file is called
		return store("keystore", c.KeyStore(t, certs.PKCS12)) + "\nssl.key.password=" + certs.Password
	}
	member := func(name, unit string) string {
		return keys(ca.Issue(t, name, func(r *certs.Request) {
			x := []string{"XX"}
			r.Subject = pkix.Name{CommonName: name, OrganizationalUnit: []string{unit}, Organization: x, Locality: x,
				Province: x, Country: x}
		}))
	}
	continued := func(pem []byte) string { return strings.ReplaceAll(strings.TrimSpace(string(pem)), "\n", " \\\n  ") }
	trust := store("truststore", ca.TrustStore(t, certs.JKS))
	return map[string]string{
		"TRUST": trust, "STORES": keys(broker) + "\n" + trust, "BILLING": member("billing", "Services"),
		"ANN": member("Ann", "Ops"), "KEY": continued(broker.KeyPEM(t)), "CHAIN": continued(broker.PEM()),
		"CA": continued(ca.PEM()), "KRB": realm.JavaOption(), "KEYTAB": realm.Keytab(t, kdc.Service),
		"ANN_KEYTAB": keytab, "JWKS": provider.JWKSURL, "TOKEN_URL": provider.TokenURL, "S": security[:len(security)-1],
	}
}

// sample is the state of one run.
type sample struct {
	t      *testing.T
	values map[string]string
	dir    string
	node   bool
	server string // the settings so far
	jaas   string // the option that names the JAAS file
	broker *proc.Process
}

func (s *sample) fill(text string) string {
	return regexp.MustCompile(`\$[A-Z_]+`).ReplaceAllStringFunc(text, func(name string) string {
		if s.values[name[1:]] == "" {
			s.t.Fatalf("%s has no value", name)
		}
		return s.values[name[1:]]
	})
}

func (s *sample) do(verb, argument, body string) {
	switch verb {
	case "server":
		s.server += body
	case "jaas":
		s.jaas = "-Djava.security.auth.login.config=" + s.save("jaas.conf", body)
	case "format":
		r := proc.Run(s.t, "", "env", s.command("kafka-storage", "format", "-t", oracle.ClusterID, "-c", s.config(true),
			"--add-scram", argument)...)
		if r.Exit != 0 {
			s.t.Fatalf("format: %+v", r)
		}
	case "starts", "refused":
		s.start(verb == "starts", argument)
	case "client":
		addr, want, _ := strings.Cut(argument, " ")
		s.client(addr, body, want)
	default:
		s.t.Fatalf("unknown step %q", verb)
	}
}

func (s *sample) save(name, text string) string {
	if s.node {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	must.Succeed(s.t, os.WriteFile(s.dir+"/"+name, []byte(text), 0o600))
	return s.dir + "/" + name
}

func (s *sample) config(node bool) string {
	text := s.server
	if node && !strings.Contains(text, "process.roles") {
		if !strings.Contains(text, "protocol.map=") {
			text += "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT," +
				"SASL_SSL:SASL_SSL\n"
		}
		text = strings.NewReplacer("\nlisteners=", s.fill("\nlisteners=CONTROLLER://$D,"),
			"protocol.map=", "protocol.map=CONTROLLER:PLAINTEXT,").Replace(s.fill("process.roles=broker,controller\n"+
			"node.id=1\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@$D\n") + text)
	}
	return s.save("server.properties", "tidemark.admin.listener=\nlog.dirs="+s.dir+"/data\n"+text)
}

// command returns the arguments of env that run tidemark with the sample's KAFKA_OPTS.
func (s *sample) command(args ...string) []string {
	return append([]string{"KAFKA_OPTS=" + s.values["KRB"] + " " + s.jaas, proc.Tidemark(s.t)}, args...)
}

// unusableProbeUser matches the warning about the user that client creates, in a sample without SCRAM.
var unusableProbeUser = regexp.MustCompile(`level=WARN msg="SCRAM users cannot authenticate.* number=1 first=sam\n`)

func (s *sample) start(starts bool, want string) {
	if s.broker != nil {
		s.broker.Stop(s.t)
	}
	s.broker = proc.Start(s.t, "tidemark", "env", s.command("serve", "--config", s.config(s.node))...)
	started := logs(s.t, s.broker, ready)
	log := s.broker.Log()
	if started != starts || !started && s.broker.Stop(s.t) != 1 || !regexp.MustCompile("(?s)"+want).MatchString(log) ||
		want == "" && strings.Contains(unusableProbeUser.ReplaceAllString(log, ""), "level=WARN") ||
		strings.Contains(log, "topsecret") {
		s.t.Errorf("want a start: %t, with %q; got:\n%s", starts, want, log)
	}
	if started != starts {
		s.t.FailNow()
	}
}

// client creates a SCRAM user, because the audit log names the principal that did it.
func (s *sample) client(addr, settings, want string) {
	before := len(s.broker.Log())
	r := proc.Run(s.t, "", "env", s.command("kafka-configs", "--bootstrap-server", addr, "--command-config",
		s.save("client.properties", settings), "--alter", "--entity-type", "users", "--entity-name", "sam",
		"--add-config", "SCRAM-SHA-256=[iterations=8192,password=topsecret-sam]")...)
	log := strings.ReplaceAll(s.broker.Log()[before:], `"`, "")
	ok := r.Exit == 1 && strings.Contains(r.Stdout+r.Stderr, want)
	if strings.HasPrefix(want, "User:") {
		ok = r.Exit == 0 && strings.Contains(log, "principal="+want+" api=")
	}
	if !ok {
		s.t.Errorf("%swant %q, got %+v\n%s", settings, want, r, log)
	}
}
