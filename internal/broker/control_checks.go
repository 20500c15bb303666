package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"tidemark/internal/kafka/metadata"
)

// checkControllerSettings refuses listeners and addresses with which brokers would not find this controller.
func (b *Broker) checkControllerSettings(context.Context) error {
	c, own := b.config(), b.static.Controller()
	switch others := b.otherAddresses(); {
	case len(own.Listeners) == 0:
		return errors.New("the controller has no listener: pass --controller HOST:PORT, or add one of " +
			"controller.listener.names to listeners")
	case b.controllerOnly() && len(c.ClientListeners()) > 0:
		return fmt.Errorf("a node with process.roles=controller serves no clients: remove %s from listeners",
			c.ClientListeners()[0].Name)
	case len(others) > 0:
		return b.otherController(others[0])
	}
	return nil
}

// checkControllerDirectories is checkOwnership for a controller whose partitions may have replicas on other brokers.
func (b *Broker) checkControllerDirectories(context.Context) error {
	if err := b.owned.CheckForController(); err != nil {
		return err
	}
	if err := b.previewMetadata(); err != nil {
		return err
	}
	image := b.expected
	if err := errors.Join(b.owned.CheckSoleController(image), checkControllerLevel(image)); err != nil {
		return err
	}
	if b.controllerOnly() {
		return b.checkStoredGuards(image) // a member does this in checkCluster
	}
	return b.owned.CheckStraysOfController(image)
}

func checkControllerLevel(image *metadata.Image) error {
	if level := image.MetadataVersion(); level < oldestMemberLevel || level > metadata.MaxMetadataVersion {
		return fmt.Errorf("metadata.version=%d is not supported by a controller of several brokers, which needs %d to %d; "+
			"to raise it, start the node as before and run: kafka-features.sh --bootstrap-server HOST:PORT upgrade "+
			"--feature metadata.version=%[3]d", level, oldestMemberLevel, metadata.MaxMetadataVersion)
	}
	return nil
}

// checkOwnBrokerFits refuses features that the other brokers may be using and this node's broker lacks.
func (b *Broker) checkOwnBrokerFits(context.Context) error {
	if err := b.checkFeatures(b.expected); err != nil && b.member != nil {
		return fmt.Errorf("%w\nthat needs a controller, so run this node with Kafka or with process.roles=controller "+
			"meanwhile", err)
	}
	return nil
}

// warnOfStoredMinISR is for a node that began alone. Its first start stored min.insync.replicas=1 as the default of all
// brokers, which overrides their files.
func (b *Broker) warnOfStoredMinISR(image *metadata.Image) {
	const key = "min.insync.replicas"
	text, _ := image.Config(metadata.ClusterConfigs).Get(key)
	static, _ := b.static.Topic(nil) // only overrides can be invalid
	if stored, err := strconv.Atoi(text); err == nil && stored < int(static.MinInsyncReplicas) {
		b.log.Warn("config has no effect, because the cluster has stored a lower default", "key", key, "stored", stored,
			"next", fmt.Sprintf("tidemark kafka-configs --bootstrap-server HOST:PORT --alter --broker-defaults "+
				"--add-config %s=%d", key, static.MinInsyncReplicas))
	}
}
