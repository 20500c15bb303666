package peer

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Renewer is a SASL mechanism that obtains credentials from a third party in advance. Its methods never block.
type Renewer interface {
	// Expect sets the addresses for which credentials may be needed.
	Expect(addresses []string)
	// Refused reports that a node did not accept the credentials. They may be for a key that it no longer has.
	Refused(address string)
}

func (s *socket) login(ctx context.Context) error {
	err := s.session.Login(ctx)
	if renewer, ok := s.SASL.(Renewer); ok && errors.Is(err, kerr.SaslAuthenticationFailed) {
		renewer.Refused(s.session.Address)
	}
	return err
}
