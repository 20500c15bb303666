package keystore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Renew returns the server for the given settings and the current content of their files, or s if neither has changed.
// It rejects a certificate that clients might not accept in place of the old one.
//
// Kafka's equivalent is SslFactory.validateReconfiguration.
func (s *Server) Renew(settings Settings) (*Server, error) {
	if settings.Equal(s.settings) && s.Loaded().ChangedFiles(settings, s.read) == nil {
		return s, nil
	}
	next, err := NewServer(settings, s.read, s.clock)
	if errors.Is(err, errNoKeyStore) {
		return nil, rejection("Cannot remove the SSL keystore from an existing listener for which a keystore was configured.")
	}
	if err != nil {
		return nil, err
	}
	if err := s.checkNames(next); err != nil {
		return nil, err
	}
	if s.trust == nil && next.trust != nil {
		return nil, rejection("Cannot add SSL truststore to an existing listener for which no truststore was configured.")
	}
	return next, nil
}

// checkNames checks that for each current certificate, next has one with the same subject and one with at least the
// same alternative names.
func (s *Server) checkNames(next *Server) error {
	keepSubject := !strings.EqualFold(s.settings.text(allowDNChanges), "true")
	keepNames := !strings.EqualFold(s.settings.text(allowSANChanges), "true")
	if (keepSubject || keepNames) && len(s.identities) != len(next.identities) {
		return rejection("Keystore entries do not match, existing store contains %d entries, new store contains %d entries",
			len(s.identities), len(next.identities))
	}
	for i, old := range s.identities {
		if keepSubject && !slices.ContainsFunc(next.identities, old.sameSubject) {
			other := next.identities[i]
			return rejection("Keystore DistinguishedName does not match:  existing={alias=%s, DN=%s}, new={alias=%s, DN=%s}",
				old.alias, old.subject(), other.alias, other.subject())
		}
		if keepNames && !slices.ContainsFunc(next.identities, old.namesKeptBy) {
			other := next.identities[i]
			return rejection("Keystore SubjectAltNames do not match:  existing={alias=%s, SAN=[%s]}, new={alias=%s, SAN=[%s]}",
				old.alias, strings.Join(old.alternativeNames(), ", "), other.alias, strings.Join(other.alternativeNames(), ", "))
		}
	}
	return nil
}

func (id identity) subject() string {
	parts, err := nameParts(id.chain[0].RawSubject)
	if err != nil {
		return id.chain[0].Subject.String()
	}
	return strings.Join(parts, ", ")
}

func (id identity) sameSubject(other identity) bool {
	return strings.EqualFold(id.subject(), other.subject())
}

func (id identity) namesKeptBy(other identity) bool {
	kept := other.alternativeNames()
	return !slices.ContainsFunc(id.alternativeNames(), func(name string) bool {
		_, found := slices.BinarySearch(kept, name)
		return !found
	})
}

// alternativeNames returns the names as Java prints them, with the number of their kind in RFC 5280, sorted.
func (id identity) alternativeNames() []string {
	c := id.chain[0]
	names := slices.Concat(numbered(1, c.EmailAddresses), numbered(2, c.DNSNames), numbered(6, c.URIs),
		numbered(7, c.IPAddresses))
	slices.Sort(names)
	return names
}

func numbered[T any](kind int, names []T) []string {
	var out []string
	for _, name := range names {
		out = append(out, fmt.Sprintf("[%d, %v]", kind, name))
	}
	return out
}
