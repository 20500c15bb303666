package listeners

import (
	"cmp"
	"crypto/x509"
	"net"
	"strings"

	"tidemark/internal/security/keystore"
)

// CertificateMismatches returns the names in the certificate of each listener whose advertised host is not among them.
func (s *Set) CertificateMismatches() map[string]string {
	all := map[string]string{}
	for _, l := range s.clients {
		if l.certificates != nil {
			if names := l.certificates.mismatch(l.Stores()); names != "" {
				all[l.Name] = names
			}
		}
	}
	return all
}

// mismatch returns "" if a certificate is valid for the advertised host, and otherwise the names that are valid.
func (l *tlsListener) mismatch(stores *keystore.Server) string {
	var names []string
	for _, c := range stores.Leaves() {
		valid := x509.Certificate{DNSNames: c.DNSNames, IPAddresses: c.IPAddresses}
		if cn := c.Subject.CommonName; len(c.DNSNames) == 0 && cn != "" && net.ParseIP(cn) == nil {
			valid.DNSNames = []string{cn} // Java and OpenSSL fall back to the common name
		}
		if valid.VerifyHostname(l.advertisedHost) == nil {
			return ""
		}
		names = append(names, valid.DNSNames...)
		for _, ip := range valid.IPAddresses {
			names = append(names, ip.String())
		}
	}
	return cmp.Or(strings.Join(names, ", "), "no host")
}

func (l *tlsListener) warnOfMismatch() {
	if names := l.mismatch(l.current.Load()); names != "" && l.advertisedHost != "" {
		l.log.Warn("certificate is not valid for the advertised host, so clients that verify host names reject it: "+
			"add the host to its subject alternative names, or change advertised.listeners",
			"advertised", l.advertisedHost, "names", names)
	}
}
