package control

import (
	"errors"
	"fmt"

	"tidemark/internal/broker/features"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// CheckListeners refuses listeners with which other nodes would not find this controller.
func CheckListeners(static *config.Node, servesClients bool) error {
	c, own := static.Broker(), static.Controller()
	switch {
	case len(own.Listeners) == 0:
		return errors.New("the controller has no listener: pass --controller HOST:PORT, or add one of " +
			"controller.listener.names to listeners")
	case !servesClients && len(c.ClientListeners()) > 0:
		return fmt.Errorf("a node with process.roles=controller serves no clients: remove %s from listeners",
			c.ClientListeners()[0].Name)
	}
	return nil
}

// CheckLevel refuses a metadata.version at which other brokers cannot join.
func CheckLevel(image *metadata.Image) error {
	if level := image.MetadataVersion(); level < features.OldestMemberLevel {
		return fmt.Errorf("metadata.version=%d is not supported by a controller of several brokers, which needs %d to %d; "+
			"to raise it, start the node as before and run: kafka-features.sh --bootstrap-server HOST:PORT upgrade "+
			"--feature metadata.version=%[3]d", level, features.OldestMemberLevel, metadata.InitialLevel)
	}
	return nil
}
