package connectcheck

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"time"

	"tidemark/internal/security/keystore"
)

// explainTLS explains a failure between a client and a server that both use TLS. It returns nil if TLS is not at fault.
func (c *checker) explainTLS(conn *connection, err error) *problem {
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return c.explainServerCertificate(conn, rejected)
	}
	switch {
	case conn.certificateRequested && !isTimeout(err): // with TLS 1.3, the rejection arrives after the handshake
		return c.explainClientCertificate(conn)
	case conn.handshakeErr != nil:
		return handshakeFailed.problem("the TLS handshake failed (%v).", err).
			advise("Check that ssl.enabled.protocols and ssl.cipher.suites overlap on client and broker, and that the " +
				"broker's ssl.keystore.location holds a private key.")
	}
	return nil
}

func (c *checker) explainServerCertificate(conn *connection, rejected *tls.CertificateVerificationError) *problem {
	if mismatch, ok := errors.AsType[x509.HostnameError](rejected.Err); ok {
		names := slices.Clone(mismatch.Certificate.DNSNames)
		for _, ip := range mismatch.Certificate.IPAddresses {
			names = append(names, ip.String())
		}
		if len(names) == 0 {
			names = []string{"no host"}
		}
		setting := "advertised.listeners"
		if c.seed == nil {
			setting = "bootstrap.servers"
		}
		return wrongName.problem("the certificate is not valid for %s; it names %s.", conn.host, listOf(names)).
			advise("Use a name from the certificate in %s, or reissue the broker's certificate with %s as a subject "+
				"alternative name.", setting, conn.host)
	}
	for _, certificate := range rejected.UnverifiedCertificates {
		if reason := c.checkValidity(certificate); reason != "" {
			return expired.problem("the certificate %q %s.", keystore.DescribeName(certificate.Subject), reason).
				advise("Renew the certificate in the broker's ssl.keystore.location, unless this machine's clock is wrong.")
		}
	}
	return untrusted.problem("the %v.", rejected.Err).
		advise("If the other brokers work, or this one did until its certificate was replaced, correct the broker's "+
			"ssl.keystore.location: it needs a certificate from the usual CA, with any intermediate certificates. "+
			"Otherwise, and only if you trust the CA %q, set the client's ssl.truststore.location to a truststore with it "+
			"(for a PEM file, also set ssl.truststore.type to PEM).",
			keystore.DescribeName(rejected.UnverifiedCertificates[0].Issuer))
}

func (c *checker) explainClientCertificate(conn *connection) *problem {
	const advice = "Set the client's ssl.keystore.location to a keystore with a valid certificate for client " +
		"authentication, from a CA in the broker's ssl.truststore.location. The broker's ssl.client.auth sets this " +
		"requirement."
	switch {
	case len(conn.tls.Certificates) == 0:
		return clientCertificate.problem("the listener requires a client certificate, and the client has none.").
			advise(advice)
	case conn.certificateSent == nil:
		return clientCertificate.problem("the listener does not accept the issuer or key type of the client's certificate.").
			advise(advice)
	}
	if own, err := x509.ParseCertificate(conn.certificateSent.Certificate[0]); err == nil && c.checkValidity(own) != "" {
		return clientCertificate.problem("the client's certificate %s.", c.checkValidity(own)).advise(advice)
	}
	return clientCertificate.problem("the listener closed the connection after it received the client's certificate.").
		advise(advice + " Also check the broker's ssl.principal.mapping.rules; its log has the reason.")
}

// checkValidity says how a certificate is outside its validity period, or returns "".
func (c *checker) checkValidity(certificate *x509.Certificate) string {
	switch now := c.Now(); {
	case now.After(certificate.NotAfter):
		return "expired at " + certificate.NotAfter.UTC().Format(time.RFC3339)
	case now.Before(certificate.NotBefore):
		return "is not valid before " + certificate.NotBefore.UTC().Format(time.RFC3339)
	}
	return ""
}
