package broker

import (
	"fmt"

	"tidemark/internal/config"
	"tidemark/internal/server"
)

func (b *Broker) handshake(l config.Listener) (server.Handshake, error) {
	return nil, fmt.Errorf("%s is not supported", l.Protocol)
}
