package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/broker/features"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// A node with the controller role always elects itself. If its settings are meant for one of several controllers, each
// of them would lead a cluster of its own under the same cluster id, so such settings are refused.

// CheckSoleVoter refuses settings that list several controllers.
func CheckSoleVoter(static *config.Node) error {
	c := static.Broker()
	if n := len(c.QuorumVoters); n > 1 {
		return fmt.Errorf("controller.quorum.voters lists %d controllers, and %s", n, ownership.SeveralControllers)
	}
	if others := otherAddresses(static); len(others) > 0 && len(c.QuorumBootstrapServers) > 1 {
		return otherController(static, others[0])
	}
	return nil
}

// CheckNotJoining refuses a single node that is meant to join the quorum at its one bootstrap server: it has been given
// a cluster id, but has no metadata log that makes it a voter. Otherwise the address has no effect, as in Kafka.
func CheckNotJoining(ctx context.Context, static *config.Node, fsys vfs.FS, clusterID string) error {
	others := otherAddresses(static)
	if len(others) == 0 || clusterID == "" {
		return nil
	}
	_, err := fsys.Stat(filepath.Join(static.Broker().MetadataLogDir, layout.MetadataFolder))
	if !errors.Is(err, fs.ErrNotExist) || listeners.MayBeController(ctx, static.Controller(), others[0]) {
		return nil
	}
	return otherController(static, others[0])
}

// CheckListeners refuses listeners and addresses with which brokers would not find this controller.
func CheckListeners(static *config.Node, servesClients bool) error {
	c, own := static.Broker(), static.Controller()
	switch others := otherAddresses(static); {
	case len(own.Listeners) == 0:
		return errors.New("the controller has no listener: pass --controller HOST:PORT, or add one of " +
			"controller.listener.names to listeners")
	case !servesClients && len(c.ClientListeners()) > 0:
		return fmt.Errorf("a node with process.roles=controller serves no clients: remove %s from listeners",
			c.ClientListeners()[0].Name)
	case len(others) > 0:
		return otherController(static, others[0])
	}
	return nil
}

func otherController(static *config.Node, address string) error {
	return fmt.Errorf("controller.quorum.bootstrap.servers names %s, which is not a listener of this node, and %s\n"+
		"if the address leads here, add %s://%[1]s to advertised.listeners", address, ownership.SeveralControllers,
		static.Broker().ControllerListenerNames[0])
}

// otherAddresses returns the bootstrap servers that the settings do not show to be this node. Static voters take
// precedence over them.
func otherAddresses(static *config.Node) []string {
	if c := static.Broker(); len(c.QuorumVoters) > 0 || len(c.QuorumBootstrapServers) == 0 {
		return nil
	}
	own := static.Controller()
	return slices.DeleteFunc(settings.Controllers(static.Broker()).Bootstrap, func(address string) bool {
		return listeners.IsController(own, address)
	})
}

// CheckLevel refuses a metadata.version at which other brokers cannot join.
func CheckLevel(image *metadata.Image) error {
	if level := image.MetadataVersion(); level < features.OldestMemberLevel || level > metadata.MaxMetadataVersion {
		return fmt.Errorf("metadata.version=%d is not supported by a controller of several brokers, which needs %d to %d; "+
			"to raise it, start the node as before and run: kafka-features.sh --bootstrap-server HOST:PORT upgrade "+
			"--feature metadata.version=%[3]d", level, features.OldestMemberLevel, metadata.MaxMetadataVersion)
	}
	return nil
}
