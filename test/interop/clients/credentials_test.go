//go:build oracle

package clients

import (
	"cmp"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/clients"
	"tidemark/test/harness/issuer"
	"tidemark/test/harness/kdc"
)

// user is the principal of every login.
const (
	user     = "alice"
	password = "alice-secret"
)

// way is one cell of a client's row: a listener and a login.
type way struct {
	column       string
	right, wrong clients.Login
	refusal      string // matches the error for the wrong login; empty: there is no secret
}

func (w way) name() string {
	name := strings.ReplaceAll(w.column, " ", "-")
	if w.right.Mechanism != "" {
		return w.right.Protocol + "-" + name
	}
	return name
}

// topic begins with the expected principal. The ACLs admit no other.
func (w way) topic(client string) string {
	if w.right.Mechanism == "" && w.right.Certificate == "" {
		return "ANONYMOUS-" + client + "-" + w.name()
	}
	return user + "-" + client + "-" + w.name()
}

// secrets are the authorities that both brokers rely on, and forgeries of them.
type secrets struct {
	ca, otherCA                   *certs.Certificate
	issuer, forger                *issuer.Issuer
	kdc                           *kdc.KDC
	brokerKeytab, keytab, tickets string
}

func newSecrets(t *testing.T) *secrets {
	s := &secrets{ca: certs.NewCA(t), otherCA: certs.NewCA(t), issuer: issuer.Start(t), forger: issuer.Start(t),
		kdc: kdc.Start(t)}
	s.brokerKeytab, s.keytab = s.kdc.Keytab(t, kdc.Service), s.kdc.Keytab(t, user)
	s.kdc.Keytab(t, "other/localhost")
	s.tickets = s.kdc.TicketCache(t, user, s.keytab)
	return s
}

func (s *secrets) javaOptions() []string {
	return []string{s.kdc.JavaOption(), s.issuer.JavaOption(s.forger.TokenURL)}
}

// environment points every kind of client to the test's Kerberos server and issuers.
func (s *secrets) environment() []string {
	return []string{"KRB5_CONFIG=" + s.kdc.Config, "KRB5CCNAME=" + s.tickets, "no_proxy=127.0.0.1",
		"JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 " + strings.Join(s.javaOptions(), " ")}
}

// In TLS 1.3 the client finishes the handshake before the broker checks its certificate, so it may see only a closed
// connection.
const (
	closed             = "EOF|reset|broken pipe|closed|disconnect|connection lost"
	refusedCertificate = "alert|tls|ssl|" + closed
)

// ways returns all cells for a broker that has issued the given delegation token.
func (s *secrets) ways(t *testing.T, b *securedBroker, tokenID, hmac string) []way {
	ca := certs.File(t, s.ca.PEM())
	mutual := func(by *certs.Certificate) clients.Login {
		own := by.Issue(t, user)
		return clients.Login{Addr: b.addrs["MUTUAL"], Protocol: "SSL", CA: ca,
			Certificate: certs.File(t, append(own.KeyPEM(t), own.PEM()...))}
	}
	all := []way{
		{column: "PLAINTEXT", right: clients.Login{Addr: b.addrs["PLAINTEXT"], Protocol: "PLAINTEXT"}},
		{"SSL", clients.Login{Addr: b.addrs["SSL"], Protocol: "SSL", CA: ca},
			clients.Login{Addr: b.addrs["SSL"], Protocol: "SSL", CA: certs.File(t, s.otherCA.PEM())}, "certificate|handshake"},
		{withCertificate, mutual(s.ca), mutual(s.otherCA), refusedCertificate},
	}
	for _, base := range []clients.Login{{Protocol: "SASL_PLAINTEXT"}, {Protocol: "SASL_SSL", CA: ca}} {
		base.Addr = b.addrs[base.Protocol]
		add := func(column, refusal string, right, wrong clients.Login) {
			right.Addr, right.Protocol, right.CA = base.Addr, base.Protocol, base.CA
			right.Mechanism, right.User = cmp.Or(right.Mechanism, column), cmp.Or(right.User, user)
			w := way{column, right, right, refusal}
			w.wrong.Secret, w.wrong.TokenURL, w.wrong.Service = wrong.Secret, wrong.TokenURL, wrong.Service
			all = append(all, w)
		}
		const invalid = "invalid credentials"
		guess := clients.Login{Secret: "wrong"}
		add("PLAIN", "Invalid username or password", clients.Login{Secret: password}, guess)
		add("SCRAM-SHA-256", invalid, clients.Login{Secret: password}, guess)
		add("SCRAM-SHA-512", invalid, clients.Login{Secret: password}, guess)
		add("OAUTHBEARER", "invalid_token", clients.Login{Secret: s.issuer.Token(user), TokenURL: s.issuer.TokenURL},
			clients.Login{Secret: s.forger.Token(user), TokenURL: s.forger.TokenURL})
		add(withToken, invalid, clients.Login{Mechanism: "SCRAM-SHA-256", User: tokenID, Secret: hmac, Delegated: true},
			guess)
		// A wrong keytab would not get past the Kerberos server. A ticket for another service reaches the broker.
		add(withKerberos, invalid, clients.Login{Secret: s.keytab, Service: "kafka"},
			clients.Login{Secret: s.keytab, Service: "other"})
	}
	return all
}
