package keystore

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Checksum identifies the content of a file.
type Checksum = [sha256.Size]byte

// Loaded holds the certificates that a listener or a client has loaded, to compare them with their replacements.
type Loaded struct {
	chains [][]*x509.Certificate
	trust  *trustStore
	sums   map[string]Checksum
}

// Loaded returns the certificates of the keystore and the truststore.
func (m *tlsMaterial) Loaded() Loaded {
	l := Loaded{trust: m.trust, sums: m.sums}
	for _, id := range m.identities {
		l.chains = append(l.chains, id.chain)
	}
	return l
}

// ChangedFiles returns the checksums of the files in settings that differ from the loaded ones. It compares contents,
// because a copied file or a swapped link can have the same modification time and size.
func (l Loaded) ChangedFiles(settings Settings, read ReadFile) (changed []Checksum) {
	for key, loaded := range l.sums {
		data, err := read(settings.text(key))
		if sum := sha256.Sum256(data); err != nil || sum != loaded {
			changed = append(changed, sum)
		}
	}
	return changed
}

// SameChains reports whether both keystores have the same certificates.
func (l Loaded) SameChains(other Loaded) bool {
	return slices.EqualFunc(l.chains, other.chains, func(a, b []*x509.Certificate) bool {
		return slices.EqualFunc(a, b, (*x509.Certificate).Equal)
	})
}

// CheckChains returns an error if next has a chain that the peers which accept l would reject.
func (l Loaded) CheckChains(next Loaded, now time.Time) error {
	previous := slices.Concat(l.chains...)
	for _, c := range slices.Concat(next.chains...) {
		switch {
		case slices.ContainsFunc(previous, c.Equal):
		case now.After(c.NotAfter):
			return fmt.Errorf("the certificate %q expired at %s: renew it", DescribeName(c.Subject),
				c.NotAfter.Format(time.RFC3339))
		case now.Before(c.NotBefore):
			return notValidYet(c)
		}
	}
	for _, chain := range next.chains {
		if err := l.checkIssuer(chain, next, now); err != nil {
			return err
		}
	}
	return nil
}

func notValidYet(c *x509.Certificate) error {
	return fmt.Errorf("the certificate %q is not valid before %s: wait until then, or check the clocks",
		DescribeName(c.Subject), c.NotBefore.Format(time.RFC3339))
}

// checkIssuer returns an error if a chain of next lacks the issuer of its leaf, and peers probably lack it too.
// Loading has already dropped the certificates that do not belong to the chain.
func (l Loaded) checkIssuer(chain []*x509.Certificate, next Loaded, now time.Time) error {
	leaf, issuer := chain[0], DescribeName(chain[0].Issuer)
	var intermediates, roots []*x509.Certificate
	for _, previous := range l.chains {
		if bytes.Equal(previous[0].RawIssuer, leaf.RawIssuer) && !hasIssuer(previous, previous[0]) {
			return nil // peers did not need this issuer before either
		}
		for _, c := range previous[1:] {
			if bytes.Equal(c.RawSubject, c.RawIssuer) {
				roots = append(roots, c)
			} else {
				intermediates = append(intermediates, c)
			}
		}
	}
	isTrustedBy := func(other Loaded) bool {
		return Loaded{chains: [][]*x509.Certificate{chain}}.TrustedBy(other, now) == nil
	}
	switch {
	case hasIssuer(chain, leaf): // or is self-signed
	case hasIssuer(intermediates, leaf):
		return fmt.Errorf("the keystore lacks the intermediate certificate %q, which the previous one has: add it to "+
			"the chain", issuer)
	case intermediates != nil && !hasIssuer(roots, leaf) && !isTrustedBy(l) && !isTrustedBy(next):
		return fmt.Errorf("the keystore lacks the certificate of the issuer %q, whereas the previous one has an "+
			"intermediate certificate: add the issuer to the chain, even if it is a root CA", issuer)
	}
	return nil
}

func hasIssuer(candidates []*x509.Certificate, c *x509.Certificate) bool {
	return slices.ContainsFunc(candidates, func(issuer *x509.Certificate) bool { return issued(issuer, c) })
}

// CheckStarted returns an error if a certificate of the keystore is not valid yet.
func (l Loaded) CheckStarted(now time.Time) error {
	for _, chain := range l.chains {
		if now.Before(chain[0].NotBefore) {
			return notValidYet(chain[0])
		}
	}
	return nil
}

// TrustedBy returns an error unless the truststore of other accepts one of the chains of l, for a server or a client.
// The zero Loaded trusts the system's CAs.
func (l Loaded) TrustedBy(other Loaded, now time.Time) error {
	err := errors.New("there is no certificate")
	for _, chain := range l.chains {
		if err = other.trust.verify(chain, asServer, now); err == nil || other.trust.verify(chain, asClient, now) == nil {
			return nil
		}
		err = errors.New(describeRejection("the", chain[0], err))
	}
	return err
}

// IsForServers reports whether a certificate of the keystore may be used by a server.
func (l Loaded) IsForServers() bool {
	return slices.ContainsFunc(l.chains, func(chain []*x509.Certificate) bool { return asServer.check(chain[0]) == nil })
}

// IsForClients reports whether a certificate of the keystore may be used by a client.
func (l Loaded) IsForClients() bool {
	return slices.ContainsFunc(l.chains, func(chain []*x509.Certificate) bool { return asClient.check(chain[0]) == nil })
}

// HasSources reports whether the settings refer to the same files and PEM texts as those of the listener.
func (s *Server) HasSources(settings Settings) bool {
	return !slices.ContainsFunc([]string{keyStoreLocation, chainText, trustStoreLocation, trustText},
		func(key string) bool { return s.settings.text(key) != settings.text(key) })
}
