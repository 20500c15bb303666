package control

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"

	"tidemark/internal/broker/features"
	"tidemark/internal/broker/scheduler"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// Options are the inputs of a [Controller].
type Options struct {
	Settings *settings.Live
	Quorum   *quorum.Quorum
	// Fail is called with the reason when the controller cannot go on.
	Fail      func(error)
	Scheduler *scheduler.Scheduler
	Log       *slog.Logger
}

// Controller is a controller that other brokers can join.
type Controller struct {
	o      Options
	leader *quorum.Leader
}

// New makes this node the controller. It submits no command yet.
func New(o Options) *Controller {
	c := &Controller{o: o, leader: quorum.Lead(o.Quorum, o.Settings.Broker().Member.SessionTimeout, o.Fail)}
	c.warnOfStoredMinISR(c.leader.Image())
	return c
}

// Leader returns the controller's metadata, which may be ahead of what any broker has applied.
func (c *Controller) Leader() *quorum.Leader { return c.leader }

// Features returns the features for ApiVersions.
func (c *Controller) Features() protocol.Features {
	return features.OfCluster(controller.SupportedFeatures(), c.leader.Image(), c.leader.KRaftVersion())
}

// AdaptFeatures prepares a single node's metadata for other brokers. Without controller.quorum.voters it makes the
// quorum dynamic, because Java brokers then find the controller's address only in the log.
func (c *Controller) AdaptFeatures(ctx context.Context) error {
	const name = "kraft.version"
	leader := c.leader
	for other := range leader.Image().Brokers() {
		if other.ID != c.o.Settings.Broker().NodeID {
			return nil
		}
	}
	if len(c.o.Settings.Broker().QuorumVoters) > 0 || leader.KRaftVersion() > 0 {
		return nil
	}
	update := controller.UpdateFeatures{Updates: []controller.FeatureUpdate{
		{Name: name, Level: 1, Type: controller.Upgrade}}}
	if _, err := leader.Submit(ctx, update, auth.Anonymous); err != nil {
		return fmt.Errorf("prepare the features for a cluster: %w", err)
	}
	c.o.Log.Info("changed a feature, so that other brokers can join", "feature", name, "level", 1)
	return nil
}

// warnOfStoredMinISR is for a node that began alone. Its first start stored min.insync.replicas=1 as the default of all
// brokers, which overrides their files.
func (c *Controller) warnOfStoredMinISR(image *metadata.Image) {
	const key = "min.insync.replicas"
	text, _ := image.Config(metadata.ClusterConfigs).Get(key)
	static, _ := c.o.Settings.Static().Topic(nil) // only overrides can be invalid
	if stored, err := strconv.Atoi(text); err == nil && stored < int(static.MinInsyncReplicas) {
		c.o.Log.Warn("config has no effect, because the cluster has stored a lower default", "key", key, "stored", stored,
			"next", fmt.Sprintf("tidemark kafka-configs --bootstrap-server HOST:PORT --alter --broker-defaults "+
				"--add-config %s=%d", key, static.MinInsyncReplicas))
	}
}

// WarnOfReplicas is for a node without the broker role that once had it.
func (c *Controller) WarnOfReplicas() {
	node, replicas := c.o.Settings.Broker().NodeID, 0
	for topic := range c.leader.Image().Topics() {
		for _, p := range topic.Partitions() {
			if _, here := p.Directory(node); here {
				replicas++
			}
		}
	}
	if replicas > 0 {
		c.o.Log.Warn("this node still has replicas, which are offline without the broker role", "replicas", replicas)
	}
}
