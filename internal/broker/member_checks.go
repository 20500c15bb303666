package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/broker/settings"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
)

// oldestMemberLevel is the lowest metadata.version of a cluster that a broker joins, that of Kafka 4.2.
const oldestMemberLevel = 29

// memberFeatures are the levels that a member registers with. While it is registered, the controller refuses to
// finalize any other.
var memberFeatures = []metadata.FeatureRange{
	{Name: "eligible.leader.replicas.version", Max: 1},
	builtFeatures["group.version"],
	builtFeatures["kraft.version"],
	{Name: metadata.MetadataVersionFeature, Min: oldestMemberLevel, Max: metadata.MaxMetadataVersion},
	builtFeatures["share.version"],
	builtFeatures["streams.version"],
	builtFeatures[transactionVersionFeature],
}

// clusterFeatures returns a member's features for ApiVersions.
func (b *Broker) clusterFeatures() protocol.Features {
	return featuresOf(memberFeatures, b.quorum.Image(), b.member.observer.KRaftVersion())
}

func featuresOf(supported []metadata.FeatureRange, image *metadata.Image, kraftVersion int16) protocol.Features {
	f := protocol.Features{FinalizedEpoch: image.Offset()}
	for _, r := range supported {
		f.Supported = append(f.Supported, protocol.SupportedFeature{Name: r.Name, Min: r.Min, Max: r.Max})
		level := image.FeatureLevel(r.Name)
		if r.Name == "kraft.version" {
			level = kraftVersion
		}
		if level > 0 {
			f.Finalized = append(f.Finalized, protocol.FinalizedFeature{Name: r.Name, Min: level, Max: level})
		}
	}
	return f
}

// checkCluster refuses a cluster in which this broker could not do its part.
func (b *Broker) checkCluster(context.Context) error {
	image := b.expected
	if err := b.checkStoredGuards(image); err != nil {
		return err
	}
	err := errors.Join(b.checkFeatures(image), b.checkMembership(image), b.checkInterBrokerListener(image),
		b.checkNotTiered(image, settings.TieredTopics(image)))
	if err != nil {
		return fmt.Errorf("cannot join the cluster: %w", err)
	}
	if len(b.opts.FirstUsers) > 0 && b.control == nil {
		b.log.Warn("a broker that joins a cluster creates no SCRAM users; add them with kafka-configs")
	}
	return nil
}

// checkChange returns why the broker cannot stay in the cluster after a change, or nil.
func (b *Broker) checkChange(d *metadata.Delta, image *metadata.Image) error {
	var changed []string
	for _, c := range d.Topics() {
		if c.After != nil {
			changed = append(changed, c.After.Name)
		}
	}
	for _, r := range d.Configs() {
		if r.Type == metadata.ResourceTopic {
			changed = append(changed, r.Name)
		}
	}
	slices.Sort(changed)
	return errors.Join(b.checkFeatures(image), b.checkNotTiered(image, slices.Compact(changed)))
}

// checkRegistered returns an error if the registration of this process is no longer the current one.
func (b *Broker) checkRegistered(image *metadata.Image) error {
	id := b.config().NodeID
	switch self := image.Broker(id); {
	case self == nil:
		return fmt.Errorf("broker %d was unregistered; start it again to register it again", id)
	case self.Epoch != b.epoch:
		return fmt.Errorf("another process has registered as broker %d, at %s; give each broker its own node.id", id,
			b.addressOf(self))
	}
	return nil
}

func (b *Broker) checkFeatures(image *metadata.Image) error {
	var levels, commands []string
	for name, level := range image.Features() {
		var built metadata.FeatureRange
		if i := slices.IndexFunc(memberFeatures, func(f metadata.FeatureRange) bool { return f.Name == name }); i >= 0 {
			built = memberFeatures[i]
		}
		if level >= built.Min && level <= built.Max {
			continue
		}
		verb := "downgrade"
		if level < built.Min {
			verb = "upgrade"
		}
		levels = append(levels, fmt.Sprintf("%s=%d", name, level))
		commands = append(commands, b.featureCommand(image, verb, name, built.Max))
	}
	if levels == nil {
		return nil
	}
	return fmt.Errorf("these feature levels are not supported: %s. If no application depends on them, run:\n  %s",
		strings.Join(levels, ", "), strings.Join(commands, "\n  "))
}

func (b *Broker) featureCommand(image *metadata.Image, verb, name string, level int16) string {
	target := "--bootstrap-controller " + shell.Quote(b.controllerAddresses()[0])
	if others := b.otherBrokers(image); len(others) > 0 {
		target = "--bootstrap-server " + shell.Quote(b.addressOf(others[0]))
	}
	return fmt.Sprintf("kafka-features.sh %s %s --feature %s=%d", target, verb, shell.Quote(name), level)
}

func (b *Broker) otherBrokers(image *metadata.Image) (active []*metadata.Broker) {
	for other := range image.Brokers() {
		if other.Active() && other.ID != b.config().NodeID {
			active = append(active, other)
		}
	}
	return active
}

// addressOf returns a broker's address for use in a message.
func (b *Broker) addressOf(other *metadata.Broker) string {
	e, found := other.Endpoint(b.config().InterBrokerListenerName)
	if !found && len(other.Endpoints) > 0 {
		e = other.Endpoints[0]
	}
	return hostPort(e)
}

func hostPort(e metadata.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

func (b *Broker) checkMembership(image *metadata.Image) error {
	membership := b.config().Member.Membership
	if membership != config.FullMember && !metadata.SupportsCordonedDirectories(image.MetadataVersion()) {
		return fmt.Errorf("%s=%s needs cordoned log directories, which came with Kafka 4.3; run:\n  %s",
			config.MembershipKey, membership,
			b.featureCommand(image, "upgrade", metadata.MetadataVersionFeature, metadata.MaxMetadataVersion))
	}
	internal := slices.Concat(b.hosted(image, kafka.OffsetsTopic), b.hosted(image, kafka.TransactionsTopic))
	if image.FeatureLevel("share.version") > 0 { // without it, the topic is unused
		internal = append(internal, b.hosted(image, kafka.ShareStateTopic)...)
	}
	if membership == config.Chosen && len(internal) > 0 {
		return fmt.Errorf("with %[1]s=%[2]s the broker coordinates no groups or transactions, but it has replicas of "+
			"%[3]s; move them away with kafka-reassign-partitions, or set %[1]s=%[4]s", config.MembershipKey, membership,
			human.List(internal), config.FullMember)
	}
	return nil
}

// hosted returns the names of a topic's partitions that have a replica on this broker.
func (b *Broker) hosted(image *metadata.Image, topic string) (names []string) {
	t := image.Topic(topic)
	if t == nil {
		return nil
	}
	for id, p := range t.Partitions() {
		if slices.Contains(p.Replicas, b.config().NodeID) {
			names = append(names, fmt.Sprintf("%s-%d", topic, id))
		}
	}
	return names
}

// checkInterBrokerListener refuses to join brokers that this one could not fetch from.
func (b *Broker) checkInterBrokerListener(image *metadata.Image) error {
	name := b.config().InterBrokerListenerName
	for _, other := range b.otherBrokers(image) {
		if _, found := other.Endpoint(name); !found {
			return fmt.Errorf("broker %d has no listener named %s; use the listener names and the "+
				"inter.broker.listener.name of the other brokers", other.ID, name)
		}
	}
	return nil
}

// checkNotTiered returns an error if one of the topics has tiered storage and a replica on this broker.
func (b *Broker) checkNotTiered(image *metadata.Image, topics []string) error {
	var names []string
	for _, topic := range topics {
		if settings.IsTiered(image, topic) {
			names = append(names, b.hosted(image, topic)...)
		}
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("tiered storage (%s=true) is not supported, but this broker has replicas of %s; move them away "+
		"with kafka-reassign-partitions, and set %s=%s to get no new ones", settings.TieredKey, human.List(names),
		config.MembershipKey,
		config.Chosen)
}
