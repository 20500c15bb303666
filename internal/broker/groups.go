package broker

import (
	"fmt"
	"strconv"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// makeGroups creates the group coordinator. It loads a partition when this broker becomes its leader.
func (b *Broker) makeGroups(c *config.Broker) {
	b.groups = coordinator.NewGroups(coordinator.GroupsOptions{
		Machine: group.Options{Config: b.groupConfig, ConsumerConfig: b.consumerConfig, NewID: randomUUID,
			ShareConfig: b.shareConfig, StreamsConfig: b.streamsConfig,
			NewShortID: func() string { return ids.New().String() }, Counters: b.metrics.GroupCounters()},
		Loaded: b.metrics.LoadTimer("group"), Shares: b.shareStore,
		Image: b.shown().Image, Clock: time.Now, Timer: replica.RealTimer,
		Logger:      b.loggers.Logger(loggers.Coordinator),
		ExpireEvery: b.expireGroupsEvery(c), WriteTimeout: c.Groups.OffsetsCommitTimeout,
		LoadBytes: int(c.Groups.OffsetsLoadBufferSizeBytes), Codec: record.Codec(c.Groups.OffsetsCodec),
	})
	b.markers.Offsets = b.groups.EndTransaction
	if configured, offered := c.Groups.ConsumerAssignors, assignorNames(c.Groups.ConsumerAssignors); len(offered) <
		len(configured) {
		b.log.Warn("only the uniform and range assignors are supported for consumer groups", "configured", configured,
			"offered", offered)
	}
}

// expireGroupsEvery returns the interval for removing expired offsets. A read-only broker never removes them.
func (b *Broker) expireGroupsEvery(c *config.Broker) time.Duration {
	if b.readOnly() {
		return 100 * 365 * 24 * time.Hour
	}
	return c.Groups.OffsetsRetentionCheck
}

// groupSettings pairs a group.Config with the broker configs that it was derived from.
type groupSettings struct {
	configs *config.Broker
	group.Config
}

// groupConfig returns the current settings for groups. The result is cached, because every offset commit needs it.
func (b *Broker) groupConfig() group.Config {
	c := b.config()
	s := b.groupSettings.Load()
	if s == nil || s.configs != c {
		s = &groupSettings{c, groupConfigOf(&c.Groups)}
		b.groupSettings.Store(s)
	}
	return s.Config
}

func groupConfigOf(c *config.GroupCoordinator) group.Config {
	return group.Config{
		MinSessionTimeoutMs:     int32(c.MinSessionTimeout.Milliseconds()),
		MaxSessionTimeoutMs:     int32(c.MaxSessionTimeout.Milliseconds()),
		InitialRebalanceDelayMs: int32(c.InitialRebalanceDelay.Milliseconds()),
		MaxSize:                 c.MaxSize,
		MetadataMaxBytes:        c.OffsetMetadataMaxBytes,
		RetentionMs:             c.OffsetsRetention.Milliseconds(),
		ConsumerMaxSize:         c.ConsumerMaxSize,
		ConsumerAssignors:       assignorNames(c.ConsumerAssignors),
		ConsumerMigration:       c.ConsumerMigrationPolicy,
		PatternRefreshMs:        c.ConsumerRegexRefresh.Milliseconds(),
		ShareMaxSize:            c.ShareMaxSize,
		ShareRetryMs:            max(c.ShareInitializeRetry, c.OffsetsCommitTimeout).Milliseconds(),
	}
}

// assignorNames returns the built-in assignors that are configured by name or by Kafka's class name. Other classes
// cannot be loaded. If no assignor remains, it returns the uniform assignor.
func assignorNames(configured []string) []string {
	var names []string
	for _, name := range configured {
		switch name {
		case group.UniformAssignor, uniformClass:
			names = append(names, group.UniformAssignor)
		case group.RangeAssignor, rangeClass:
			names = append(names, group.RangeAssignor)
		}
	}
	if names == nil {
		return []string{group.UniformAssignor}
	}
	return names
}

const (
	uniformClass = "org.apache.kafka.coordinator.group.assignor.UniformAssignor"
	rangeClass   = "org.apache.kafka.coordinator.group.assignor.RangeAssignor"
)

// groupOverrides holds the configs that were set for one group.
type groupOverrides map[string]string

func (b *Broker) overridesOf(id string) groupOverrides {
	return b.quorum.Image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id}).Map()
}

func (o groupOverrides) int(name string, otherwise int32) int32 {
	if n, err := strconv.ParseInt(config.Trim(o[name]), 10, 32); err == nil {
		return int32(n)
	}
	return otherwise
}

func (o groupOverrides) ms(name string, otherwise time.Duration) int32 {
	return o.int(name, int32(otherwise.Milliseconds()))
}

// consumerConfig returns the settings of one consumer group, with the broker's as defaults.
func (b *Broker) consumerConfig(id string) group.ConsumerConfig {
	c := &b.config().Groups
	return b.groupTimes(id, "consumer.", c.ConsumerSessionTimeout, c.ConsumerHeartbeatInterval,
		c.ConsumerAssignmentInterval)
}

// shareConfig does the same for a share group.
func (b *Broker) shareConfig(id string) group.ConsumerConfig {
	c := &b.config().Groups
	return b.groupTimes(id, "share.", c.ShareSessionTimeout, c.ShareHeartbeatInterval, c.ShareAssignmentInterval)
}

// groupTimes reads the keys of a group that begin with prefix. The durations are their defaults.
func (b *Broker) groupTimes(id, prefix string, session, heartbeat, assignment time.Duration) group.ConsumerConfig {
	own := b.overridesOf(id)
	return group.ConsumerConfig{
		SessionTimeoutMs:     own.ms(prefix+"session.timeout.ms", session),
		HeartbeatIntervalMs:  own.ms(prefix+"heartbeat.interval.ms", heartbeat),
		AssignmentIntervalMs: own.ms(prefix+"assignment.interval.ms", assignment),
	}
}

// streamsConfig returns the settings of one streams group, with the broker's as defaults.
func (b *Broker) streamsConfig(id string) group.StreamsConfig {
	c, own := b.config().Groups.Streams, b.overridesOf(id)
	return group.StreamsConfig{
		SessionTimeoutMs:        own.ms("streams.session.timeout.ms", c.SessionTimeout),
		HeartbeatIntervalMs:     own.ms("streams.heartbeat.interval.ms", c.HeartbeatInterval),
		AssignmentIntervalMs:    own.ms("streams.assignment.interval.ms", c.AssignmentInterval),
		InitialRebalanceDelayMs: own.ms("streams.initial.rebalance.delay.ms", c.InitialRebalanceDelay),
		StandbyReplicas:         own.int("streams.num.standby.replicas", c.StandbyReplicas),
		MaxSize:                 c.MaxSize,
	}
}

// consumerGroups reports whether the consumer group protocol (KIP-848) is enabled.
func (b *Broker) consumerGroups() bool { return b.config().Groups.Offers(group.ConsumerType) }

// randomUUID returns a random UUID (version 4) in the usual text form.
func randomUUID() string {
	id := ids.New()
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// notifyGroups passes created and deleted topics to the group coordinator, which removes the committed offsets of
// deleted topics.
func (b *Broker) notifyGroups(d *metadata.Delta, image *metadata.Image) {
	var deleted []group.DeletedTopic
	for _, change := range d.Topics() {
		switch {
		case change.Before == nil:
			b.groups.TopicsCreated(image.Offset())
		case change.After == nil:
			deleted = append(deleted, group.DeletedTopic{Name: change.Before.Name, ID: change.Before.ID})
		}
	}
	if len(deleted) > 0 {
		b.groups.TopicsDeleted(deleted)
	}
}
