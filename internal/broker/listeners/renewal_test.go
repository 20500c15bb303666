package listeners

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

const keysKey, trustKey = "ssl.keystore.location", "ssl.truststore.location"

// renewing is a broker whose listeners NODES and CLIENTS, and whose connections to other nodes, share their files.
type renewing struct {
	*testNode
	props   map[string]string
	dialers []*peer.Dialer
}

func openRenewing(t *testing.T, ca, own *certs.Certificate) renewing {
	props := ca.Settings(t, certs.PEM, own)
	props["listeners"], props["inter.broker.listener.name"] = "NODES://127.0.0.1:0,CLIENTS://127.0.0.1:0", "NODES"
	props["listener.security.protocol.map"] = "NODES:SSL,CLIENTS:SSL,CONTROLLER:SSL"
	props["process.roles"], props["controller.quorum.voters"] = "broker", "2@localhost:9093"
	props["controller.listener.names"] = "CONTROLLER"
	props["listener.name.nodes."+clientAuthKey], props["ssl.allow.san.changes"] = "required", "true"
	n := open(t, props)
	return renewing{n, props, []*peer.Dialer{must.Value(n.BrokerDialer()), must.Value(n.ControllerDialer())}}
}

func (n renewing) replace(key string, data []byte) {
	replaceFile(n.t, n.props[key], data)
	n.renewStores(time.Now())
}

// expect checks the certificate of all listeners and dialers, and that each reports the failure.
func (n renewing) expect(own *certs.Certificate, failure string) {
	n.t.Helper()
	for _, l := range n.Clients() {
		if !l.Stores().Leaves()[0].Equal(own.Certificate) {
			n.t.Errorf("listener %s has the wrong certificate", l.Name)
		}
	}
	for _, d := range n.dialers {
		if !bytes.Equal(d.TLS("localhost").Certificates[0].Certificate[0], own.Raw) {
			n.t.Error("a dialer has the wrong certificate")
		}
		if _, err := n.Clients()[0].TryHandshake(n.t.Context(), d, "localhost"); err != nil {
			n.t.Errorf("a dialer cannot connect: %v", err)
		}
	}
	for _, name := range []string{"NODES", "CLIENTS", "CONTROLLER"} {
		if got, known := n.RenewalFailures()[name]; !known || (got == "") != (failure == "") ||
			!strings.Contains(got, failure) {
			n.t.Errorf("%s reports %q, want %q", name, got, failure)
		}
	}
}

// withoutChain returns a PEM keystore with only the key and its own certificate.
func withoutChain(c *certs.Certificate) []byte {
	key := &pem.Block{Type: "PRIVATE KEY", Bytes: must.Value(x509.MarshalPKCS8PrivateKey(c.Key))}
	return slices.Concat(pem.EncodeToMemory(key), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

func TestRenewalCannotLockClientsOut(t *testing.T) {
	t.Parallel()
	root, other := certs.NewCA(t), certs.NewCA(t)
	ca := root.Issue(t, "Intermediate", certs.Authority)
	own := ca.Issue(t, "broker")
	issue := func(change func(*certs.Request)) []byte { return ca.Issue(t, "broker", change).KeyStore(t, certs.PEM) }
	for _, c := range []struct {
		key, failure string
		data         []byte
	}{
		{keysKey, "was rejected", other.Issue(t, "broker").KeyStore(t, certs.PEM)},
		{keysKey, "lacks the intermediate", withoutChain(ca.Issue(t, "broker"))},
		{keysKey, "expired at", issue(func(r *certs.Request) { r.NotAfter = time.Now().Add(-time.Hour) })},
		{keysKey, "not valid before", issue(func(r *certs.Request) { r.NotBefore = time.Now().Add(time.Hour) })},
		{keysKey, "not for the advertised host", issue(func(r *certs.Request) { r.IPAddresses = nil })},
		{keysKey, "DistinguishedName", ca.Issue(t, "other").KeyStore(t, certs.PEM)},
		{keysKey, "serverAuth", issue(func(r *certs.Request) { r.ExtKeyUsage = r.ExtKeyUsage[1:] })},
		{keysKey, "clientAuth", issue(func(r *certs.Request) { r.ExtKeyUsage = r.ExtKeyUsage[:1] })},
		{trustKey, "was rejected", other.PEM()},
	} {
		t.Run(c.failure, func(t *testing.T) {
			n := openRenewing(t, root, own)
			n.replace(c.key, c.data)
			n.expect(own, c.failure)
			if n.CheckChange(n.opts.Config(), []string{"listener.name.clients." + c.key}) == nil {
				t.Error("kafka-configs can reload the file")
			}
			must.Succeed(t, n.CheckChange(n.opts.Config(), []string{"message.max.bytes"}))
			renewed := ca.Issue(t, "broker")
			n.replace(trustKey, root.PEM())
			n.replace(keysKey, renewed.KeyStore(t, certs.PEM))
			n.expect(renewed, "")
		})
	}
}

func TestCAChangesInAnyOrder(t *testing.T) {
	t.Parallel()
	old, next := certs.NewCA(t), certs.NewCA(t)
	own, renewed := old.Issue(t, "broker"), next.Issue(t, "broker")
	keys := renewed.KeyStore(t, certs.PEM)

	n := openRenewing(t, old, own)
	n.replace(trustKey, slices.Concat(old.PEM(), next.PEM()))
	n.expect(own, "")
	n.replace(keysKey, keys)
	n.expect(renewed, "")
	n.replace(trustKey, next.PEM())
	n.expect(renewed, "")

	n = openRenewing(t, old, own)
	n.replace(keysKey, keys)
	n.expect(own, "was rejected")
	n.replace(trustKey, next.PEM())
	n.expect(renewed, "")

	n = openRenewing(t, old, own)
	n.replace(trustKey, next.PEM())
	n.expect(own, "was rejected")
	n.replace(keysKey, keys)
	n.expect(renewed, "")
}

func TestTruststoreForClientCertificatesDoesNotJudgeTheKeystore(t *testing.T) {
	t.Parallel()
	public := certs.NewCA(t).Issue(t, "Intermediate", certs.Authority)
	props := certs.NewCA(t).Settings(t, certs.PEM, public.Issue(t, "broker"))
	props["listeners"], props["inter.broker.listener.name"], props[clientAuthKey] = "SSL://127.0.0.1:0", "SSL", "required"
	n := renewing{testNode: open(t, props), props: props}
	n.replace(keysKey, withoutChain(public.Issue(t, "broker")))
	n.logged("lacks the intermediate", 1)
	n.replace(keysKey, public.Issue(t, "broker").KeyStore(t, certs.PEM))
	n.replace(keysKey, certs.NewCA(t).Issue(t, "broker").KeyStore(t, certs.PEM))
	n.replace(trustKey, certs.NewCA(t).PEM())
	n.logged("reloaded the keystore", 3)
}

// openWithoutTrust opens a listener that has no truststore.
func openWithoutTrust(t *testing.T, keys []byte) renewing {
	props := map[string]string{"listeners": "SSL://127.0.0.1:0", "inter.broker.listener.name": "SSL",
		"ssl.keystore.type": "PEM", keysKey: certs.File(t, keys)}
	return renewing{testNode: open(t, props), props: props}
}

func TestChainsAreJudgedWithoutATruststore(t *testing.T) {
	t.Parallel()
	root := certs.NewCA(t)
	old, next := root.Issue(t, "Old", certs.Authority), root.Issue(t, "Next", certs.Authority)
	full := old.Issue(t, "broker").KeyStore(t, certs.PEM)
	alone := withoutChain(next.Issue(t, "broker"))
	expired := old.Issue(t, "broker", func(r *certs.Request) { r.NotAfter = time.Now().Add(-time.Hour) })
	future := old.Issue(t, "broker", func(r *certs.Request) { r.NotBefore = time.Now().Add(time.Hour) })
	sameSubject := func(r *certs.Request) {
		r.RawSubject, r.DNSNames, r.IPAddresses = expired.RawSubject, expired.DNSNames, expired.IPAddresses
		r.KeyUsage |= x509.KeyUsageDigitalSignature
	}
	for _, c := range []struct {
		before, after []byte
		failure       string
	}{
		{full, alone, "lacks the certificate of the issuer"},
		{full, slices.Concat(alone, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: old.Raw})), "Next"},
		{expired.KeyStore(t, certs.PEM), future.KeyStore(t, certs.PEM), "not valid before"},
		{full, next.Issue(t, "broker").KeyStore(t, certs.PEM), ""},
		{full, withoutChain(root.Issue(t, "broker")), ""},
		{withoutChain(old.Issue(t, "broker")), alone, ""},
		{full, certs.NewCA(t, sameSubject).KeyStore(t, certs.PEM), ""},
	} {
		n := openWithoutTrust(t, c.before)
		renamed := maps.Clone(n.props)
		renamed[keysKey] = certs.File(t, c.after)
		if err := n.CheckChange(must.Value(config.NewNode(renamed)), nil); (err == nil) != (c.failure == "") {
			t.Errorf("with another file name: got %v, want %q", err, c.failure)
		}
		n.replace(keysKey, c.after)
		if got := n.RenewalFailures()["SSL"]; (got == "") != (c.failure == "") || !strings.Contains(got, c.failure) {
			t.Errorf("got %q, want %q", got, c.failure)
		}
	}
}

func TestCheckRejectsCertificatesThatNoClientAccepts(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*certs.Request){
		"not valid before": func(r *certs.Request) { r.NotBefore = time.Now().Add(time.Hour) },
		"serverAuth":       func(r *certs.Request) { r.ExtKeyUsage = r.ExtKeyUsage[1:] },
	} {
		n := openWithoutTrust(t, certs.NewCA(t).Issue(t, "broker", change).KeyStore(t, certs.PEM))
		if err := n.CheckCertificates(time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestIncompleteTruststoreIsNamed(t *testing.T) {
	t.Parallel()
	ca := certs.NewCA(t)
	own := ca.Issue(t, "broker")
	n := openRenewing(t, ca, own)
	n.replace(trustKey, ca.PEM()[:100])
	n.expect(own, "SSL truststore")
	n.logged("backslash", 0)
}
