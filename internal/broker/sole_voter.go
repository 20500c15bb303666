package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/storage/layout"
)

// A node with the controller role always elects itself. If its settings are meant for one of several controllers, each
// of them would lead a cluster of its own under the same cluster id, so such settings are refused.

// checkSoleVoter refuses settings that list several controllers.
func (b *Broker) checkSoleVoter(context.Context) error {
	c := b.config()
	if n := len(c.QuorumVoters); n > 1 {
		return fmt.Errorf("controller.quorum.voters lists %d controllers, and %s", n,
			ownership.SeveralControllers)
	}
	if others := b.otherAddresses(); len(others) > 0 && len(c.QuorumBootstrapServers) > 1 {
		return b.otherController(others[0])
	}
	return nil
}

// checkNotJoining refuses a single node that is meant to join the quorum at its one bootstrap server: it has been given
// a cluster id, but has no metadata log that makes it a voter. Otherwise the address has no effect, as in Kafka.
func (b *Broker) checkNotJoining(ctx context.Context) error {
	others := b.otherAddresses()
	if len(others) == 0 || b.clusterID() == "" {
		return nil
	}
	_, err := b.opts.FS.Stat(filepath.Join(b.config().MetadataLogDir, layout.MetadataFolder))
	if !errors.Is(err, fs.ErrNotExist) || listeners.MayBeController(ctx, b.static.Controller(), others[0]) {
		return nil
	}
	return b.otherController(others[0])
}

func (b *Broker) otherController(address string) error {
	return fmt.Errorf("controller.quorum.bootstrap.servers names %s, which is not a listener of this node, and %s\n"+
		"if the address leads here, add %s://%[1]s to advertised.listeners", address, ownership.SeveralControllers,
		b.config().ControllerListenerNames[0])
}

// otherAddresses returns the bootstrap servers that the settings do not show to be this node. Static voters take
// precedence over them.
func (b *Broker) otherAddresses() []string {
	if c := b.config(); len(c.QuorumVoters) > 0 || len(c.QuorumBootstrapServers) == 0 {
		return nil
	}
	own := b.static.Controller()
	return slices.DeleteFunc(b.remote().Bootstrap, func(address string) bool {
		return listeners.IsController(own, address)
	})
}
