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

// CheckChains returns an error if next has a chain that peers would reject whichever CAs they trust. If l has expired,
// any replacement is as good.
func (l Loaded) CheckChains(next Loaded, now time.Time) error {
	previous := slices.Concat(l.chains...)
	if slices.ContainsFunc(l.chains, func(chain []*x509.Certificate) bool { return now.After(chain[0].NotAfter) }) {
		return nil
	}
	for _, c := range slices.Concat(next.chains...) {
		name := DescribeName(c.Subject)
		switch {
		case slices.ContainsFunc(previous, c.Equal):
		case now.After(c.NotAfter):
			return fmt.Errorf("the certificate %q expired at %s: renew it", name, c.NotAfter.Format(time.RFC3339))
		case now.Before(c.NotBefore):
			return fmt.Errorf("the certificate %q is not valid before %s: wait until then, or check the clocks", name,
				c.NotBefore.Format(time.RFC3339))
		}
	}
	for _, chain := range next.chains {
		isIntermediate := func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, chain[0].RawIssuer) && !bytes.Equal(c.RawSubject, c.RawIssuer)
		}
		if len(chain) == 1 && slices.ContainsFunc(previous, isIntermediate) {
			return fmt.Errorf("the keystore lacks the intermediate certificate %q, which the previous one has: add it "+
				"to the chain", DescribeName(chain[0].Issuer))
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

// HasSources reports whether the settings refer to the same files and PEM texts as those of the listener.
func (s *Server) HasSources(settings Settings) bool {
	return !slices.ContainsFunc([]string{keyStoreLocation, chainText, trustStoreLocation, trustText},
		func(key string) bool { return s.settings.text(key) != settings.text(key) })
}
