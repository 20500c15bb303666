package control

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"sync/atomic"

	"tidemark/internal/broker/features"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/active"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// Options are the inputs of a [Controller].
type Options struct {
	Settings *settings.Live
	// Node holds the options for opening the metadata log. Node.Prepare is ignored.
	Node quorum.ControllerOptions
	// FirstUsers is passed to [AddFirstUsers].
	FirstUsers map[string]string
	Scheduler  *scheduler.Scheduler
	Log        *slog.Logger
}

// Controller is a controller that other nodes can join.
type Controller struct {
	o        Options
	node     *quorum.Controller
	prepared atomic.Bool
}

// Open opens the metadata log. The caller starts the node, and closes it.
func Open(o Options) (c *Controller, err error) {
	c = &Controller{o: o}
	o.Node.Prepare = c.prepare
	if c.node, err = quorum.OpenController(o.Node); err != nil {
		return nil, err
	}
	return c, nil
}

// Node returns the underlying quorum node.
func (c *Controller) Node() *quorum.Controller { return c.node }

// Features returns the features for ApiVersions.
func (c *Controller) Features() protocol.Features {
	return features.OfCluster(metadata.SupportedFeatures(), c.node.LocalView().Image(), c.node.KRaftVersion())
}

// prepare adjusts the feature levels and creates the initial users when this process first becomes the active
// controller.
func (c *Controller) prepare(ctx context.Context, active *active.Controller) error {
	if c.prepared.Load() {
		return nil
	}
	err := c.adaptFeatures(ctx, active)
	if err == nil {
		err = AddFirstUsers(ctx, active, c.o.FirstUsers)
	}
	c.prepared.Store(err == nil)
	return err
}

// adaptFeatures prepares a single node's metadata so that other nodes can join. If controller.quorum.voters is not set,
// it makes the quorum dynamic, because Java brokers can then find the controller's address only in the log. Kafka
// before 3.9 cannot read the log of a dynamic quorum, but is unaffected because it requires controller.quorum.voters.
func (c *Controller) adaptFeatures(ctx context.Context, active *active.Controller) error {
	const name = metadata.KRaftVersionFeature
	for other := range active.Image().Brokers() {
		if other.ID != c.o.Settings.Broker().NodeID {
			return nil
		}
	}
	if len(c.o.Settings.Broker().QuorumVoters) > 0 || active.KRaftVersion() > 0 || len(c.node.Status().Voters) > 1 ||
		!metadata.SupportsDynamicQuorum(active.Image().MetadataVersion()) {
		return nil
	}
	update := controller.UpdateFeatures{Updates: []controller.FeatureUpdate{
		{Name: name, Level: 1, Type: controller.Upgrade}}}
	if _, err := active.Submit(ctx, update, auth.Anonymous); metalog.IsDiskFull(err) { // keep running, to allow deletions
		c.o.Log.Warn("the disk is full, so Java brokers and other controllers cannot join yet; free space, and restart",
			"feature", name)
		return nil
	} else if err != nil {
		return fmt.Errorf("prepare the features for a cluster: %w", err)
	}
	c.o.Log.Info("changed a feature, so that other brokers can join", "feature", name, "to", 1)
	return nil
}

// WarnOfStoredMinISR warns if a stored default overrides the node's static min.insync.replicas. The first controller of
// a cluster stores its own value as the default for all brokers.
func WarnOfStoredMinISR(log *slog.Logger, node *config.Node, image *metadata.Image) {
	const key = "min.insync.replicas"
	text, _ := image.Config(metadata.ClusterConfigs).Get(key)
	static, _ := node.Topic(nil) // only overrides can be invalid
	if stored, err := strconv.Atoi(text); err == nil && node.IsSet(key) && stored != int(static.MinInsyncReplicas) {
		log.Warn("config has no effect, because the cluster has stored another default", "key", key, "stored", stored,
			"next", fmt.Sprintf("tidemark kafka-configs --bootstrap-server HOST:PORT --alter --broker-defaults "+
				"--add-config %s=%d", key, static.MinInsyncReplicas))
	}
}

// WarnOfReplicas warns if a node still has replicas although it no longer has the broker role.
func WarnOfReplicas(log *slog.Logger, node int32, image *metadata.Image) {
	replicas := 0
	for topic := range image.Topics() {
		for _, p := range topic.Partitions() {
			if _, here := p.Directory(node); here {
				replicas++
			}
		}
	}
	if replicas > 0 {
		log.Warn("this node still has replicas, which are offline without the broker role", "replicas", replicas)
	}
}
