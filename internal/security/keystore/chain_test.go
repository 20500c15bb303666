package keystore

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

// verdictFile has Java's verdict on each chain: C if a listener accepts it with TLS 1.3, and S if a client accepts it
// from a server with TLS 1.2. TestChainsAgainstJava writes and checks it.
const verdictFile = "testdata/verdicts.txt"

// chainDifferences has the verdicts that differ from Java's on purpose. See doc.go and doc/guides/tls.md.
var chainDifferences = map[string]string{
	`"O=20:Else/CN=ann" under "!dir:O=Else"`:       "--",
	"second issuer excludes all that is permitted": "--",
	"leaf: underscore in a PrintableString":        "--",
	"leaf: large number in an identifier":          "--",

	// Kafka also runs on Java 17, which accepts these.
	"leaf: SHA-224":            "CS",
	"10 certificates":          "CS",
	"host in DNS name *.*.org": "CS",
}

func TestChainValidationMatchesJava(t *testing.T) {
	cases, own := chainCases(t), certs.NewCA(t).Issue(t, "broker")
	lines := strings.Split(strings.TrimSpace(string(must.Value(os.ReadFile(verdictFile)))), "\n")
	if len(lines) != len(cases) {
		t.Fatalf("%d verdicts for %d chains: run TestChainsAgainstJava with -tags oracle,long -rewrite",
			len(lines), len(cases))
	}
	for i, c := range cases {
		want := lines[i]
		if verdict, differs := chainDifferences[c.name]; differs {
			want = verdict + " " + c.name
		}
		got, errs := "", c.verify(t, own)
		for j, err := range errs {
			got += map[bool]string{true: "CS"[j : j+1], false: "-"}[err == nil]
		}
		if got += " " + c.name; got != want {
			t.Errorf("got  %s\nwant %s\n%v", got, want, errs)
		}
	}
}

func (c *chainCase) trustPEM() string {
	var all strings.Builder
	for _, trusted := range c.trusted {
		_ = pem.Encode(&all, &pem.Block{Type: "CERTIFICATE", Bytes: trusted.Raw})
	}
	return all.String()
}

// verify shows the chain to a listener and to a client, in the order of the verdicts.
func (c *chainCase) verify(t *testing.T, own *certs.Certificate) (errs [2]error) {
	shown := &tls.Certificate{PrivateKey: c.sent[0].Key}
	for _, link := range c.sent {
		shown.Certificate = append(shown.Certificate, link.Raw)
	}
	props := map[string]string{keyStoreType: "PEM", keyText: string(own.KeyPEM(t)), chainText: string(own.PEM()),
		trustStoreType: "PEM", trustText: c.trustPEM(), clientAuth: "required", hostCheck: c.host}
	server := must.Value(NewServer(settingsOf(props), nil, time.Now))
	client := must.Value(NewClient(settingsOf(props), nil, time.Now))
	other := func(version uint16) *tls.Config {
		return &tls.Config{MaxVersion: version, InsecureSkipVerify: true, Certificates: []tls.Certificate{*shown},
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return shown, nil },
			CurvePreferences:     []tls.CurveID{tls.X25519}}
	}
	errs[0] = shake(tls.Client, other(tls.VersionTLS13), func(conn net.Conn) error {
		_, _, err := server.Handshake(t.Context(), conn)
		return err
	})
	errs[1] = shake(tls.Server, other(tls.VersionTLS12), func(conn net.Conn) error {
		return tls.Client(conn, client.ForHost(cmp.Or(c.host, "any"))).Handshake()
	})
	return errs
}

// shake runs our side of a handshake against a peer of crypto/tls.
func shake(role func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config, ours func(net.Conn) error) error {
	pair := must.Value(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)) // net.Pipe would block on an alert
	var conns [2]net.Conn
	for i, descriptor := range pair {
		file := os.NewFile(uintptr(descriptor), "socket")
		conns[i] = must.Value(net.FileConn(file))
		file.Close()
	}
	defer conns[0].Close()
	go func() {
		defer conns[1].Close()
		_, _ = io.Copy(io.Discard, role(conns[1], config))
	}()
	return ours(conns[0])
}

func TestRejectionsNameTheirCause(t *testing.T) {
	causes := map[string]string{
		"critical constraint, outside": `has the name "CN=ann,O=Else", which the name constraints of "CN=Issuer 0" do not`,
		"issuer: expired":              `its issuer "CN=Issuer 0" expired at`,
		"root: CA:FALSE":               `the trusted certificate "CN=Test CA" is not a CA`,
		"leaf: MD5":                    "is signed with MD5-RSA",
		"issuer is missing":            "its chain is incomplete",

		"leaf: underscore in a PrintableString": "invalid PrintableString. If it has one with an RSASSA-PSS",
		"leaf: large number in an identifier":   "2^31 or more in an object identifier",
	}
	for _, c := range chainCases(t) {
		if cause, ok := causes[c.name]; ok {
			delete(causes, c.name)
			if err := c.verify(t, certs.NewCA(t))[0]; !strings.Contains(fmt.Sprint(err), cause) {
				t.Errorf("%s: want %q in %v", c.name, cause, err)
			}
		}
	}
	if len(causes) > 0 {
		t.Errorf("no such chains: %q", causes)
	}
}

// Nine certificates that all sign each other form 15 000 paths.
func TestSearchIsBounded(t *testing.T) {
	ca := certs.NewCA(t)
	chain := []*x509.Certificate{ca.Issue(t, "ann").Certificate}
	for range 9 {
		chain = append(chain, certs.NewCA(t, keyed(ca.Key)).Certificate)
	}
	s := newSearch(newTrustStore(nil), chain, time.Now())
	if s.extend(chain[:1:1]) || s.steps < maxSearchSteps || s.steps > 2*maxSearchSteps {
		t.Errorf("%d steps", s.steps)
	}
}

// systemRoot stands in for the system's CAs, which a process can set only once.
var systemRoot *certs.Certificate

func TestLimitsApplyUnderSystemCAs(t *testing.T) {
	t.Setenv("GODEBUG", "x509usefallbackroots=1")
	if systemRoot == nil {
		systemRoot = certs.NewCA(t)
		x509.SetFallbackRoots(systemRoot.ClientConfig(nil).RootCAs)
	}
	issuer := systemRoot.Issue(t, "issuer", certs.Authority, limited("dir:O=Harbour"), critical)
	config := must.Value(NewClient(settingsOf(nil), nil, time.Now)).ForHost("localhost")
	for server, accepted := range map[*certs.Certificate]bool{issuer.Issue(t, "", subject("O=Harbour")): true,
		issuer.Issue(t, "", subject("O=Else")): false, certs.NewCA(t).Issue(t, "a"): false} {
		if err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: server.Chain()}); (err == nil) != accepted {
			t.Errorf("%s: %v", server.Subject, err)
		}
	}
}

func TestIdleLimitsOfTrustedCertificatesAreNamed(t *testing.T) {
	for want, flaw := range map[string]change{`stay trusted as in Java: replace or remove ["CN=Test CA"]`: expired,
		`do not apply: to enforce those of ["CN=Test CA"]`: limited("dns:a.org"), "[]": plain} {
		ca := certs.NewCA(t, flaw)
		s := must.Value(NewServer(settingsOf(ca.Settings(t, certs.PEM, ca.Issue(t, "broker"))), os.ReadFile, time.Now))
		if got := fmt.Sprint(s.Warnings()); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
