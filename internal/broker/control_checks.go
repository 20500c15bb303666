package broker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/layout"
	"tidemark/internal/metadata"
)

// checkQuorumSettings refuses settings that are meant for one of several controllers. Each of them would lead a cluster
// of its own, under the same cluster id.
func (b *Broker) checkQuorumSettings(context.Context) error {
	const several = "a quorum of several controllers is not supported"
	c, own := b.config(), b.static.Controller()
	switch {
	case len(own.Listeners) == 0:
		return errors.New("the controller has no listener: pass --controller HOST:PORT, or add one of " +
			"controller.listener.names to listeners")
	case b.controllerOnly() && len(c.ClientListeners()) > 0:
		return fmt.Errorf("a node with process.roles=controller serves no clients: remove %s from listeners",
			c.ClientListeners()[0].Name)
	case len(c.QuorumVoters) > 1:
		return fmt.Errorf("controller.quorum.voters lists %d controllers, and %s: run one Tidemark controller and give "+
			"the other nodes process.roles=broker, or keep Kafka's controllers", len(c.QuorumVoters), several)
	case len(c.QuorumVoters) == 1:
		return nil
	}
	for _, address := range b.remote().Bootstrap {
		if !slices.ContainsFunc(slices.Concat(own.Listeners, own.Advertised), isReachedAt(address)) {
			return fmt.Errorf("controller.quorum.bootstrap.servers names %s, which is not a listener of this node, and %s: "+
				"if the address leads here, add %s://%[1]s to advertised.listeners", address, several, own.Listeners[0].Name)
		}
	}
	return nil
}

func isReachedAt(address string) func(config.Listener) bool {
	host, port, _ := net.SplitHostPort(address) // a malformed address matches no listener
	local := config.Listener{Host: host}.Local()
	return func(l config.Listener) bool {
		return port == strconv.Itoa(l.Port) && (strings.EqualFold(host, l.Host) || local && l.Local() ||
			isWildcard(l.Host) && (local || strings.EqualFold(host, hostName())))
	}
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// checkControllerDirectories is checkOwnership for a controller whose partitions may have replicas on other brokers.
func (b *Broker) checkControllerDirectories(ctx context.Context) error {
	home, err := b.metadataDirectory()
	if err != nil {
		return err
	}
	if home.Err != nil {
		return b.refuse("%s, which holds the metadata of the whole cluster, cannot be used: %w", home.Path, home.Err)
	}
	if err := b.checkMemberDirectories(ctx); err != nil {
		return err
	}
	if _, err := b.opts.FS.Stat(filepath.Join(home.Path, layout.MetadataFolder)); errors.Is(err, fs.ErrNotExist) {
		return b.checkUnused(home)
	}
	image, err := b.previewMetadata(home)
	if err != nil {
		return err
	}
	if err := errors.Join(b.checkSoleController(image), checkControllerLevel(image)); err != nil {
		return err
	}
	if b.controllerOnly() {
		return b.checkStoredGuards(image) // a member does this in checkCluster
	}
	return b.checkNoStrays(home, image)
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
func (b *Broker) checkOwnBrokerFits(image *metadata.Image) error {
	if err := b.checkFeatures(image); err != nil && b.member != nil {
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
