package coordination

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
func (cs *Coordinators) makeGroups(c *config.Broker) {
	cs.Groups = coordinator.NewGroups(coordinator.GroupsOptions{
		Machine: group.Options{Config: cs.groupConfig, ConsumerConfig: cs.consumerConfig, NewID: randomUUID,
			ShareConfig: cs.shareConfig, StreamsConfig: cs.streamsConfig, MemoryLimit: cs.o.MemoryLimit,
			NewShortID: func() string { return ids.New().String() }, Counters: cs.o.Metrics.GroupCounters()},
		Loaded: cs.o.Metrics.LoadTimer("group"), Shares: cs.ShareStore,
		Image: cs.o.ClientImage, Clock: cs.o.Clock, Timer: replica.RealTimer,
		Logger:      cs.o.Loggers.Logger(loggers.Coordinator),
		ExpireEvery: cs.expireGroupsEvery(c), WriteTimeout: c.Groups.OffsetsCommitTimeout,
		LoadBytes: cs.loadBytes(c.Groups.OffsetsLoadBufferSizeBytes), Codec: record.Codec(c.Groups.OffsetsCodec),
	})
	cs.Markers.Offsets = cs.Groups.EndTransaction
	configured := c.Groups.ConsumerAssignors
	if offered := assignorNames(configured); len(offered) < len(configured) {
		cs.o.Loggers.Logger(loggers.Root).Warn("only the uniform and range assignors are supported for consumer groups",
			"configured", configured,
			"offered", offered)
	}
}

// expireGroupsEvery returns the interval for removing expired offsets. With Options.Frozen, they never expire.
func (cs *Coordinators) expireGroupsEvery(c *config.Broker) time.Duration {
	if cs.o.Frozen {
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
func (cs *Coordinators) groupConfig() group.Config {
	c := cs.o.Settings.Broker()
	cached := cs.groupSettings.Load()
	if cached == nil || cached.configs != c {
		cached = &groupSettings{c, groupConfigOf(&c.Groups)}
		cs.groupSettings.Store(cached)
	}
	return cached.Config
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

func (cs *Coordinators) overridesOf(id string) groupOverrides {
	return cs.o.Metadata.Image().Config(metadata.ConfigResource{Type: metadata.ResourceGroup, Name: id}).Map()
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
func (cs *Coordinators) consumerConfig(id string) group.ConsumerConfig {
	c := &cs.o.Settings.Broker().Groups
	return cs.groupTimes(id, "consumer.", c.ConsumerSessionTimeout, c.ConsumerHeartbeatInterval,
		c.ConsumerAssignmentInterval)
}

// shareConfig returns the settings of one share group, with the broker's as defaults.
func (cs *Coordinators) shareConfig(id string) group.ConsumerConfig {
	c := &cs.o.Settings.Broker().Groups
	return cs.groupTimes(id, "share.", c.ShareSessionTimeout, c.ShareHeartbeatInterval, c.ShareAssignmentInterval)
}

// groupTimes reads a group's timing configs that have the given prefix. The duration arguments are the defaults.
func (cs *Coordinators) groupTimes(id, prefix string, session, heartbeat,
	assignment time.Duration) group.ConsumerConfig {
	own := cs.overridesOf(id)
	return group.ConsumerConfig{
		SessionTimeoutMs:     own.ms(prefix+"session.timeout.ms", session),
		HeartbeatIntervalMs:  own.ms(prefix+"heartbeat.interval.ms", heartbeat),
		AssignmentIntervalMs: own.ms(prefix+"assignment.interval.ms", assignment),
	}
}

// streamsConfig returns the settings of one streams group, with the broker's as defaults.
func (cs *Coordinators) streamsConfig(id string) group.StreamsConfig {
	c := cs.o.Settings.Broker().Groups.Streams
	own := cs.overridesOf(id)
	return group.StreamsConfig{
		SessionTimeoutMs:        own.ms("streams.session.timeout.ms", c.SessionTimeout),
		HeartbeatIntervalMs:     own.ms("streams.heartbeat.interval.ms", c.HeartbeatInterval),
		AssignmentIntervalMs:    own.ms("streams.assignment.interval.ms", c.AssignmentInterval),
		InitialRebalanceDelayMs: own.ms("streams.initial.rebalance.delay.ms", c.InitialRebalanceDelay),
		StandbyReplicas:         own.int("streams.num.standby.replicas", c.StandbyReplicas),
		MaxSize:                 c.MaxSize,
	}
}

// ConsumerGroups reports whether the consumer group protocol (KIP-848) is enabled.
func (cs *Coordinators) ConsumerGroups() bool {
	return cs.o.Settings.Broker().Groups.Offers(group.ConsumerType)
}

// randomUUID returns a random UUID (version 4) in the usual text form.
func randomUUID() string {
	id := ids.New()
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// NotifyGroups passes created and deleted topics to the group coordinator, which removes the committed offsets of
// deleted topics.
func (cs *Coordinators) NotifyGroups(d *metadata.Delta, image *metadata.Image) {
	var deleted []group.DeletedTopic
	created := map[string]*metadata.Topic{}
	for _, change := range d.Topics() {
		switch {
		case change.Before == nil:
			created[change.After.Name] = change.After
		case change.After == nil:
			deleted = append(deleted, group.DeletedTopic{Name: change.Before.Name, ID: change.Before.ID})
		}
	}
	if len(deleted) > 0 {
		cs.Groups.TopicsDeleted(deleted)
	}
	if len(created) > 0 {
		cs.Groups.TopicsCreated(image.Offset(), created)
	}
}
