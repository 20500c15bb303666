package keystore

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func TestLimitedIssuerCannotNameAForbiddenHost(t *testing.T) {
	behindNothing := extension(extAlternativeNames, false, seq([]byte{0, 0}, general("dns:kafka.c.org")))
	for i, c := range []struct {
		subtree  string
		names    change
		host     string
		accepted bool
	}{
		{"dns:a.org", behindNothing, "kafka.c.org", false},
		{"!dns:c.org", behindNothing, "kafka.c.org", false},
		{"!dns:c.org", named("dns:*.org"), "c.org", false},
		{"!dns:c.org", named("dns:kafka.*.org"), "kafka.c.org", false},
		{"!dns:.c.org", named("dns:kafka.*.org"), "kafka.c.org", false},
		{"!dns:.c.org", named("dns:*.org"), "c.org", true},
		{"!dns:c.org", named("dns:*.a*.org"), "kafka.a.org", true},
		{"!dns:kafka.c.org", named("dns:*.org"), "c.org", true},
	} {
		ca := certs.NewCA(t)
		server := ca.Issue(t, "issuer", certs.Authority, limited(c.subtree)).Issue(t, "A Broker", c.names)
		settings := settingsOf(map[string]string{trustStoreType: "PEM", trustText: string(ca.PEM())})
		config := must.Value(NewClient(settings, nil, time.Now)).ForHost(c.host)
		err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: server.Chain()})
		if (err == nil) != c.accepted || err != nil && !strings.Contains(err.Error(), "name constraints") {
			t.Errorf("case %d, %s under %s: %v", i, c.host, c.subtree, err)
		}
	}
}

// Such an address would match the host 10.0.0.1, but not a name constraint for IPv4.
func TestIPv4MappedAddressIsNotParsed(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	must.Succeed(t, err)
	template := &x509.Certificate{ExtraExtensions: []pkix.Extension{
		{Id: asn1.ObjectIdentifier{2, 5, 29, 17}, Value: seq(general("ip:::ffff:10.0.0.1"))}}}
	_, err = x509.ParseCertificate(must.Value(x509.CreateCertificate(rand.Reader, template, template, public, private)))
	if err == nil || !strings.Contains(err.Error(), "IPv4-mapped") {
		t.Errorf("got %v", err)
	}
}

func TestRejectionOfAHugeNameIsCheap(t *testing.T) {
	huge := seq(tlv(0x31, slices.Repeat(seq(oid("1.2"), tlv(12)), 5000)))
	named := func(r *certs.Request) { r.RawSubject = huge }
	chain := certs.NewCA(t).Issue(t, "", certs.Authority, named).Issue(t, "", named).Chain()
	trust := newTrustStore(certs.NewCA(t).Chain())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	text := describeRejection("client", chain[0], trust.verify(chain, asClient, time.Now()))
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 100<<20 || !strings.Contains(text, "5000 attributes") {
		t.Errorf("%d MiB for %s", used>>20, text)
	}
}

// The trusted key never signs anything, so no chain may pass. The checks that follow a signature are called directly.
func FuzzChain(f *testing.F) {
	root := certs.NewCA(f)
	for _, how := range []change{plain, signedWith(x509.ECDSAWithSHA1)} {
		issuer := certs.NewCA(f).Issue(f, "issuer", certs.Authority, asserts("1.2.3"), mapsPolicy("1.2.3", "1.2.4"),
			requiresPolicy(0), limited("dir:O=a", "dns:a.org", "ip:10.0.0.0/8", "mail:a.org", "!uri:a.org", "!dns:b.a.org"))
		f.Add(issuer.Issue(f, "", how, subject("O=a/CN=ann"), asserts("1.2.4"),
			named("dns:*.c.a.org", "ip:10.0.0.1", "mail:b@a.org", "uri:https://c.org/", "dir:O=a")).Raw, issuer.Raw)
	}
	trust, now := newTrustStore([]*x509.Certificate{root.Certificate}), time.Now()
	f.Fuzz(func(t *testing.T, leafDER, issuerDER []byte) {
		leaf, leafErr := x509.ParseCertificate(leafDER)
		issuer, issuerErr := x509.ParseCertificate(issuerDER)
		if leafErr != nil || issuerErr != nil {
			return
		}
		if trust.verify([]*x509.Certificate{leaf, issuer}, asClient, now) == nil {
			t.Error("the chain is accepted")
		}
		_ = checkSignature(issuer, leaf)
		policies := newPolicies(2)
		_, _ = policies.step(issuer, false, false), policies.step(leaf, false, true)
		limits := nameLimits{{issuer: issuer, excluded: []generalName{{kind: kindDNS, value: "b.a.org"}}}}
		if limits.add(issuer) == nil && limits.check(leaf) == nil && checkHost(leaf, "kafka.b.a.org") == nil {
			t.Error("the certificate serves for an excluded host")
		}
	})
}
