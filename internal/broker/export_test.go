package broker

import "tidemark/internal/observe/admin"

const (
	adminKey      = admin.ListenerKey
	adminTokenKey = "tidemark.admin.token.file"
)

// AdminAddress returns the address of the admin port, or "" if there is none.
func (b *Broker) AdminAddress() string { return b.admin.Address() }
