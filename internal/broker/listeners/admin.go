package listeners

import (
	"context"
	"fmt"
	"net"

	"tidemark/internal/config"
)

// Keys with the prefix listener.name.admin. also apply to a Kafka listener named ADMIN. The port can open before the
// node has read its dynamic configs, so the config file must always name a usable keystore.

// AdminHandshake loads the certificates of the admin port, and keeps them up to date. The result starts TLS on a new
// connection.
func (s *Set) AdminHandshake() (func(context.Context, net.Conn) (net.Conn, error), error) {
	// As on a SASL_SSL listener, a client certificate does not name the user, and is required only if ssl.client.auth
	// has the listener's prefix.
	l, err := s.addTLSListener(config.Listener{Name: config.AdminListenerName, Protocol: "SASL_SSL"}, "")
	if err != nil {
		own := s.opts.Config().OfListener(config.AdminListenerName)
		return nil, fmt.Errorf("admin port (its settings are ssl.* and %s): %w", own.OwnKey("ssl.*"),
			s.blameStored(err, own.StoredKeys()...))
	}
	return func(ctx context.Context, plain net.Conn) (net.Conn, error) {
		conn, _, err := l.handshake(ctx, plain)
		return conn, err
	}, nil
}
