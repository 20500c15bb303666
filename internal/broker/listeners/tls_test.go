package listeners

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/secretfile"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func replaceFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.Rename(certs.File(t, data), path); err != nil {
		t.Fatal(err)
	}
}

func TestRenewedKeyStoreIsTakenOver(t *testing.T) {
	t.Parallel()
	ca, now := certs.NewCA(t), time.Now()
	expired := ca.Issue(t, "broker", func(r *certs.Request) { r.NotAfter = now.Add(-time.Hour) })
	props := ca.Settings(t, certs.JKS, expired)
	props["listeners"], props["inter.broker.listener.name"] = "SSL://127.0.0.1:0", "SSL"
	n := open(t, props)
	if !n.expires["SSL"]().Equal(expired.NotAfter) {
		t.Error("the metric does not show the expiry")
	}
	n.renewStores(now.Add(time.Hour))
	n.logged("certificate has expired", 1)
	n.renewStores(now.Add(30 * time.Hour))
	n.logged("certificate has expired", 2)

	renewed := ca.Issue(t, "broker", func(r *certs.Request) { r.NotAfter = now.AddDate(0, 6, 0) }) // before its CA
	for failures, data := range [][]byte{renewed.KeyStore(t, certs.JKS), nil, ca.Issue(t, "x").KeyStore(t, certs.JKS)} {
		replaceFile(t, props["ssl.keystore.location"], data)
		n.renewStores(now)
		n.renewStores(now)
		if !certificateOf(t, n.Clients()[0], ca.ClientConfig(nil)).Equal(renewed.Certificate) {
			t.Errorf("after %d bad files, the listener does not show the renewed certificate", failures)
		}
		n.logged("keeps the previous ones", failures)
	}
	n.logged("reloaded the keystore and truststore", 1)
	if !n.expires["SSL"]().Equal(renewed.NotAfter) {
		t.Error("the metric does not show the renewal")
	}
	n.renewStores(renewed.NotAfter.AddDate(0, 0, -31))
	n.logged("expires soon", 0)
	n.renewStores(renewed.NotAfter.AddDate(0, 0, -29))
	n.logged("expires soon", 1)
	n.logged(secretfile.Warning, 0)
}

func TestClientAuthWithoutTLSIsNamed(t *testing.T) {
	t.Parallel()
	n := open(t, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", clientAuthKey: "required"})
	n.logged("the listener does not use TLS", 1)
}

// certificateOf returns the certificate that a listener shows to a new connection.
func certificateOf(t *testing.T, l *Listener, client *tls.Config) *x509.Certificate {
	t.Helper()
	var accepting sync.WaitGroup
	defer accepting.Wait()
	accepting.Go(func() {
		if plain, err := l.Net.Accept(); err == nil {
			_, _, _ = l.TLS(t.Context(), plain) // the client reports a failure
			_ = plain.Close()
		}
	})
	conn, err := tls.Dial("tcp", l.Net.Addr().String(), client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

func TestCertificateIsComparedWithTheAdvertisedHost(t *testing.T) {
	ca := certs.NewCA(t)
	for _, c := range []struct {
		host     string
		names    []string
		warnings int
	}{{"a.test", nil, 0}, {"b.test", nil, 1}, {"a.test", []string{"b.test"}, 1}, {"B.x.test", []string{"*.x.test"}, 0},
		{"[::1]", nil, 0}, {"127.0.0.2", nil, 1}} {
		props := ca.Settings(t, certs.PEM, ca.Issue(t, "a.test", func(r *certs.Request) { r.DNSNames = c.names }))
		props["listeners"], props["inter.broker.listener.name"] = "SSL://127.0.0.1:0", "SSL"
		props["advertised.listeners"] = "SSL://" + c.host + ":9092"
		open(t, props).logged("not valid for the advertised host", c.warnings)
	}
}

func TestAdminPortRenewsItsOwnKeyStore(t *testing.T) {
	t.Parallel()
	ca, props := certs.NewCA(t), map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0"}
	for key, value := range ca.Settings(t, certs.JKS, ca.Issue(t, "broker")) {
		props["listener.name.admin."+key] = value
	}
	n := open(t, props)
	handshake := must.Value(n.AdminHandshake())
	port := &Listener{}
	port.Net = n.Clients()[0].Net
	port.TLS = func(ctx context.Context, plain net.Conn) (net.Conn, protocol.Principal, error) {
		conn, err := handshake(ctx, plain)
		return conn, protocol.Anonymous, err
	}
	renewed := ca.Issue(t, "broker", func(r *certs.Request) { r.NotAfter = time.Now().AddDate(0, 6, 0) })
	replaceFile(t, props["listener.name.admin.ssl.keystore.location"], renewed.KeyStore(t, certs.JKS))
	n.renewStores(time.Now())
	if !certificateOf(t, port, ca.ClientConfig(nil)).Equal(renewed.Certificate) {
		t.Error("the port does not show the renewed certificate")
	}
	if !n.expires["admin"]().Equal(renewed.NotAfter) {
		t.Error("the metric does not show the renewal")
	}
	n.logged("advertised host", 0)
}

func TestBrokersMustTrustEachOtherAfterAChange(t *testing.T) {
	t.Parallel()
	const keys, trust = "ssl.keystore.location", "ssl.truststore.location"
	ca, other := certs.NewCA(t), certs.NewCA(t)
	valid, untrusted := ca.Issue(t, "broker"), other.Issue(t, "broker").KeyStore(t, certs.PEM)
	expired := ca.Issue(t, "broker", func(r *certs.Request) { r.NotAfter = time.Now().Add(-time.Hour) })
	serverOnly := ca.Issue(t, "broker", func(r *certs.Request) {
		r.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}).KeyStore(t, certs.PEM)
	for name, c := range map[string]struct {
		own             *certs.Certificate
		interBroker     string // "" on a single node
		clientAuth, key string
		data            []byte
		want            string
	}{
		"renewal":           {valid, "SSL", "required", keys, ca.Issue(t, "broker").KeyStore(t, certs.PEM), ""},
		"added CA":          {valid, "SSL", "required", trust, slices.Concat(ca.PEM(), other.PEM()), ""},
		"untrusted issuer":  {valid, "SSL", "none", keys, untrusted, "could not connect to this node"},
		"removed CA":        {valid, "SSL", "none", trust, other.PEM(), "this node could not connect"},
		"server only, mTLS": {valid, "SSL", "required", keys, serverOnly, "this node could not connect"},
		"server only":       {valid, "SSL", "none", keys, serverOnly, ""},
		"already failing":   {expired, "SSL", "none", keys, untrusted, ""},
		"a client listener": {valid, "PLAINTEXT", "none", keys, untrusted, ""},
		"a node on its own": {valid, "", "none", keys, untrusted, ""},
	} {
		props := ca.Settings(t, certs.PEM, c.own)
		props["listeners"], props[clientAuthKey] = "SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", c.clientAuth
		props["inter.broker.listener.name"] = cmp.Or(c.interBroker, "SSL")
		n := open(t, props)
		if c.interBroker != "" {
			must.Value(n.BrokerDialer())
		}
		changed := maps.Clone(props)
		changed["listener.name.ssl."+c.key] = certs.File(t, c.data)
		err := n.CheckChange(must.Value(config.NewNode(changed)), nil)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		replaceFile(t, props[c.key], c.data)
		n.renewStores(time.Now())
		// Only a config that names another file may give a client listener an untrusted certificate.
		isKept := c.want != "" || c.interBroker != "SSL"
		if (n.RenewalFailures()["SSL"] != "") != isKept || strings.Contains(n.log.String(), "reloaded the") == isKept {
			t.Errorf("%s: the reload logs:\n%s", name, &n.log)
		}
	}
}

func TestCARotationDoesNotWaitForAReload(t *testing.T) {
	t.Parallel()
	const keys, trust, prefix = "ssl.keystore.location", "ssl.truststore.location", "listener.name.ssl."
	old, next := certs.NewCA(t), certs.NewCA(t)
	props := old.Settings(t, certs.PEM, old.Issue(t, "broker"))
	props["listeners"], props[clientAuthKey], props["inter.broker.listener.name"] = "SSL://127.0.0.1:0", "required", "SSL"
	n := open(t, props)
	must.Value(n.BrokerDialer())
	check := func(key, file string) error {
		changed := maps.Clone(props)
		changed[prefix+key] = file
		return n.CheckChange(must.Value(config.NewNode(changed)), []string{prefix + key})
	}
	renewed := next.Issue(t, "broker").KeyStore(t, certs.PEM)
	replaceFile(t, props[trust], slices.Concat(old.PEM(), next.PEM()))
	must.Succeed(t, check(keys, certs.File(t, renewed)))
	if check(trust, certs.File(t, next.PEM())) == nil {
		t.Error("the old CA can be removed while it is in use")
	}
	replaceFile(t, props[keys], renewed)
	must.Succeed(t, check(keys, props[keys]))
	must.Succeed(t, check(trust, certs.File(t, next.PEM())))
	replaceFile(t, props[keys], certs.NewCA(t).Issue(t, "broker").KeyStore(t, certs.PEM))
	if check(keys, props[keys]) == nil {
		t.Error("an untrusted certificate is accepted in the same file")
	}
}
