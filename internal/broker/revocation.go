package broker

import (
	"tidemark/internal/base/locks"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/sasl"
	"tidemark/internal/serve/server"
)

// Deleting a user's last credential also removes the delegation tokens that the user owns, and removing a token closes
// its connections. Tokens that the user has requested for other owners stay valid. A Kafka controller removes no
// tokens.

// revoker closes the connections of clients that have lost their access, on all servers of a node.
type revoker struct {
	mu      locks.Mutex
	servers []*server.Server
}

func (r *revoker) add(s *server.Server) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers = append(r.servers, s)
}

// follow closes the connections of deleted SCRAM users and delegation tokens. The listeners must already authenticate
// with the new image.
func (r *revoker) follow(d *metadata.Delta, _ *metadata.Image) {
	if d.CredentialsChanged() {
		r.closeRevoked(listeners.DeletedBy(d))
	}
}

func (r *revoker) closeRevoked(deleted func(sasl.Login) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.servers {
		s.CloseRevoked(deleted)
	}
}

// reconfigureListeners applies the current configs to the listeners and their connections.
func (b *baseNode) reconfigureListeners() {
	if b.listeners.Reconfigure() {
		b.revoker.closeRevoked(func(sasl.Login) bool { return false })
	}
}
