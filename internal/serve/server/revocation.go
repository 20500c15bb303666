package server

import (
	"cmp"
	"errors"

	"tidemark/internal/security/sasl"
)

var errDeleted = errors.New("the user's credential was deleted")

// CloseRevoked closes the connections that [Listener.Revoked] rejects, and those whose credential is deleted. The
// latter catches a credential that has been created again in the meantime.
func (s *Server) CloseRevoked(deleted func(sasl.Login) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		err := c.revoked()
		if login := c.login.Load(); login != nil && deleted(*login) {
			err = cmp.Or(err, errDeleted)
		}
		if err != nil {
			c.revocation.Store(&err)
			go c.fail(AccessRevoked, err) // closing waits for a sendfile, which may wait for the disk
		}
	}
}

// HasNodeLogin reports whether another node is connected with a login that matches.
func (s *Server) HasNodeLogin(matches func(sasl.Login) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if login := c.login.Load(); login != nil && c.info.FromNode.Load() && matches(*login) {
			return true
		}
	}
	return false
}

// revoked returns why the client may no longer be served, or nil.
func (c *conn) revoked() error {
	if c.listener.Revoked == nil {
		return nil
	}
	return c.listener.Revoked(*cmp.Or(c.login.Load(), new(sasl.Login)))
}
