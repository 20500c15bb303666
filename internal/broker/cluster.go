package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/ids"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
)

// follow applies a new image. Configs come first, because new partitions are opened with them.
func (b *Broker) follow(d *metadata.Delta, image *metadata.Image) {
	if len(d.Configs()) > 0 {
		b.applyConfigs(image)
	}
	b.warnOfFlushMs(image, d.Configs())
	if err := b.replicas.Apply(d); err != nil {
		b.log.Error("cannot apply a metadata change to the partitions", "error", err)
	}
	b.notifyGroups(d, image)
	b.notifyShareState(d)
	b.quotas.Apply(image)
	if budget.ChangesLimits(d) && b.ready.Load() {
		b.scheduler.Soon(b.limitConnections)
	}
	if b.member != nil {
		b.followAsMember(d, image)
		return
	}
	b.followRegistration(image)
	if len(b.dirs.Directories()) > 1 && len(d.Topics()) > 0 {
		b.assignDirectoriesSoon()
	}
}

// applyConfigs overrides the static broker configs with the dynamic ones.
func (b *Broker) applyConfigs(image *metadata.Image) {
	b.storeConfigs(image)
	b.configureCleaner()
	b.reconfigure()
}

func (b *Broker) storeConfigs(image *metadata.Image) {
	cluster := image.Config(metadata.ClusterConfigs).Map()
	own := image.Config(metadata.ConfigResource{Type: metadata.ResourceBroker,
		Name: strconv.Itoa(int(b.config().NodeID))}).Map()
	node, unusable := b.static.WithDynamic(cluster, own)
	for _, err := range unusable {
		b.log.Warn("ignoring an invalid dynamic config", "error", err)
	}
	b.node.Store(node)
}

// builtFeatures are the features and levels that this broker implements. Higher levels are not advertised, so that
// clients do not choose a protocol that the broker cannot answer.
var builtFeatures = map[string]metadata.FeatureRange{
	metadata.MetadataVersionFeature: {Name: metadata.MetadataVersionFeature, Min: 7, Max: 30},
	transactionVersionFeature:       {Name: transactionVersionFeature, Min: 0, Max: 2},
	"group.version":                 {Name: "group.version", Min: 0, Max: 1},
	"kraft.version":                 {Name: "kraft.version", Min: 0, Max: 1},
	"share.version":                 {Name: "share.version", Min: 0, Max: 1},
	"streams.version":               {Name: "streams.version", Min: 0, Max: 1},
}

// features returns the features for ApiVersions: the implemented ranges, and the finalized levels capped to them.
func (b *Broker) features() protocol.Features {
	if b.member != nil {
		return b.clusterFeatures()
	}
	image := b.quorum.Image()
	f := protocol.Features{FinalizedEpoch: image.Offset()}
	followed := controller.FollowedFeatures(image)
	for _, name := range slices.Sorted(maps.Keys(builtFeatures)) {
		r := builtFeatures[name]
		if name == metadata.MetadataVersionFeature {
			i := slices.IndexFunc(followed, func(f metadata.FeatureRange) bool { return f.Name == name })
			r.Max = followed[i].Max
		}
		f.Supported = append(f.Supported, protocol.SupportedFeature{Name: r.Name, Min: r.Min, Max: r.Max})
	}
	for name, level := range image.Features() {
		built, ok := builtFeatures[name]
		if name != metadata.MetadataVersionFeature {
			level = min(level, built.Max)
		}
		if ok && level > 0 {
			f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: name, Min: level, Max: level})
		}
	}
	if b.quorum.VoterDirectory() != kafka.ZeroUUID { // only a dynamic quorum has one
		f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: "kraft.version", Min: 1, Max: 1})
	}
	return f
}

func (b *Broker) registration(incarnation kafka.UUID) controller.Registration {
	c := b.config()
	_, previous := b.dirs.CleanShutdown()
	r := controller.Registration{BrokerID: c.NodeID, ClusterID: b.clusterID(), IncarnationID: incarnation,
		Features: controller.FollowedFeatures(b.quorum.Image()), PreviousEpoch: previous, LogDirs: b.owned.OnlineIDs()}
	if c.Rack != "" {
		r.Rack = &c.Rack
	}
	r.Endpoints = b.listeners.Clients().Endpoints()
	return r
}

// register registers this process as a new incarnation of its broker and then unfences it, which raises the leader
// epochs of its partitions.
func (b *Broker) register(ctx context.Context) error {
	r := b.registration(ids.OwnIncarnation())
	registered, err := quorum.Ask[controller.BrokerRegistered](ctx, b.quorum, controller.RegisterBroker{Registration: r},
		auth.Anonymous)
	if err != nil {
		return fmt.Errorf("register broker: %w", err)
	}
	b.epoch = registered.Epoch
	// This comes first, because a partition has no leader while the metadata places it in an offline log directory.
	if err := b.assignDirectories(ctx); err != nil {
		return err
	}
	reply, err := b.heartbeat(ctx, false)
	if err != nil || reply.IsFenced {
		return fmt.Errorf("unfence broker: still fenced: %v: %w", reply.IsFenced, err)
	}
	return nil
}

func (b *Broker) heartbeat(ctx context.Context, shutdown bool) (controller.HeartbeatReply, error) {
	return quorum.Ask[controller.HeartbeatReply](ctx, b.quorum, controller.BrokerHeartbeat{BrokerID: b.config().NodeID,
		BrokerEpoch: b.epoch, CurrentOffset: b.quorum.Image().Offset(), WantShutdown: shutdown,
		CordonedDirs: b.cordonedIDs()}, auth.Anonymous)
}

// leave gives up the leaderships and fences the broker, as a controlled shutdown does.
func (b *Broker) leave(ctx context.Context) error {
	if b.quorum == nil || b.epoch < 0 || b.quorum.Image().Broker(b.config().NodeID) == nil {
		return nil
	}
	if err := b.assignDirectories(ctx); err != nil { // partitions may have been created a moment ago
		return err
	}
	for range 3 { // one heartbeat begins the shutdown, a later one fences the broker
		reply, err := b.heartbeat(ctx, true)
		if err != nil || reply.ShouldShutDown {
			return err
		}
	}
	return errors.New("broker was not fenced")
}
