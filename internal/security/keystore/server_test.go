package keystore

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
)

func TestListenerSettings(t *testing.T) {
	ca := certs.NewCA(t)
	props := ca.Settings(t, certs.JKS, ca.Issue(t, "broker"))
	const suite12, suite13 = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_AES_256_GCM_SHA384"
	noTrust := certs.File(t, ca.KeyPEM(t))
	const pasted = "-----BEGIN PRIVATE KEY----- topsecret -----END PRIVATE KEY-----"
	for want, changes := range map[string][]string{
		"TLS 1.2 to TLS 1.3 []":                                   nil,
		"TLS 1.2 to TLS 1.2 [ssl.enabled.protocols lists TLSv1.1": {enabledProtocols, "TLSv1.2, TLSv1.1"},
		"TLS 1.2 to TLS 1.2 []":                                   {cipherSuites, suite12},
		"TLS 1.3 to TLS 1.3 [ssl.cipher.suites cannot restrict":   {cipherSuites, suite13},
		"stay off: TLS_RSA_WITH_RC4_128_SHA]":                     {cipherSuites, "TLS_RSA_WITH_RC4_128_SHA," + suite12},
		"lists no supported suite":                                {cipherSuites, suite12, enabledProtocols, "TLSv1.3"},
		"=TLSv1 is not supported":                                 {enabledProtocols, "TLSv1"},
		`unknown protocol "TLS1.2"`:                               {enabledProtocols, "TLS1.2"},
		"type=PKCS11 is not supported":                            {keyStoreType, "PKCS11"},
		"has no keystore":                                         {keyStoreLocation, "", keyStorePassword, ""},
		"ssl.key.password is missing":                             {keyPassword, "topsecret"},
		"truststore.password is wrong":                            {trustStorePassword, "topsecret"},
		"look-around `(?!`":                                       {mappingRules, "RULE:(?!a).*/a/"},
		"ssl.keystore.location holds a private key":               {keyStoreLocation, pasted},
		"ssl.truststore.location holds a private key":             {trustStoreLocation, pasted},
		"use required":                                            {clientAuth, "true"},
		"set without a truststore": {clientAuth, "requested",
			trustStoreLocation, "", trustStorePassword, ""},
		"[the truststore is unusable":   {trustStoreLocation, noTrust},
		"error: Failed to load SSL tru": {trustStoreLocation, noTrust, clientAuth, "required"},
	} {
		s, err := NewServer(settingsOf(props, changes...), os.ReadFile, time.Now)
		got := fmt.Sprint("error: ", err)
		if err == nil {
			got = fmt.Sprintln(tls.VersionName(s.config.MinVersion), "to", tls.VersionName(s.config.MaxVersion), s.Warnings())
		}
		if !strings.Contains(got, want) || strings.Contains(got, "topsecret") {
			t.Errorf("%q: got %q, want %q", changes, got, want)
		}
	}
}

func TestRenewWithOtherNames(t *testing.T) {
	ca := certs.NewCA(t)
	old := ca.Settings(t, certs.PEM, ca.Issue(t, "old"))
	next := settingsOf(ca.Settings(t, certs.PEM, ca.Issue(t, "new", func(r *certs.Request) { r.DNSNames = nil })))
	for want, allowed := range map[string][]string{"DistinguishedName": {allowSANChanges, "true"},
		"SubjectAltNames": {allowDNChanges, "true"}, "<nil>": {allowSANChanges, "true", allowDNChanges, "TRUE"}} {
		_, err := must.Value(NewServer(settingsOf(old, allowed...), os.ReadFile, time.Now)).Renew(next)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", allowed, err, want)
		}
	}
}

func TestClientChecksTheServer(t *testing.T) {
	ca := certs.NewCA(t)
	system := map[string]string{"javax.net.ssl.trustStore": certs.File(t, ca.TrustStore(t, certs.JKS))}
	unnamed := func(r *certs.Request) { r.DNSNames, r.IPAddresses = nil, nil }
	for _, c := range []struct {
		server          *certs.Certificate
		host, algorithm string
		accepted        bool
	}{
		{ca.Issue(t, "a"), "127.0.0.1", "https", true},
		{ca.Issue(t, "a"), "a", "https", false},
		{ca.Issue(t, "a", unnamed), "a", "HTTPS", true},
		{ca.Issue(t, "a", unnamed), "b", "https", false},
		{ca.Issue(t, "127.0.0.1", unnamed), "127.0.0.1", "https", false},
		{ca.Issue(t, "a"), "b", "", true},
		{certs.NewCA(t).Issue(t, "a"), "localhost", "", false},
		{certs.NewCA(t).Issue(t, "a"), "localhost", "https", false},
	} {
		settings := settingsOf(map[string]string{hostCheck: c.algorithm}).WithSystemProperties(system)
		config := must.Value(NewClient(settings, os.ReadFile, time.Now)).ForHost(c.host)
		err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: c.server.Chain()})
		if (err == nil) != c.accepted {
			t.Errorf("%v %v at %s with %q: %v", c.server.Subject, c.server.DNSNames, c.host, c.algorithm, err)
		}
	}
}
