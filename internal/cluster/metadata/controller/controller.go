package controller

import (
	"errors"
	"fmt"
	"io"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// MaxRecords is how many records one command may produce.
const MaxRecords = 10000

// Options describes a Controller's node; [NodeOptions] fills it in from the node's settings.
type Options struct {
	ClusterID                string
	NodeID                   int32
	DefaultPartitions        int32                   // num.partitions
	DefaultReplicationFactor int16                   // default.replication.factor
	MinInsyncReplicas        int32                   // static min.insync.replicas
	UncleanLeaderElection    bool                    // static unclean.leader.election.enable
	NoUncleanRecovery        bool                    // tidemark.unclean.recovery.enable=false
	RecoveryTimeoutMs        int64                   // tidemark.unclean.recovery.timeout.ms
	NoTopicDeletion          bool                    // delete.topic.enable=false
	IgnoresCase              bool                    // a log directory of this node is case-insensitive
	Features                 []metadata.FeatureRange // the levels that this node supports
	Tokens                   config.DelegationTokens
	// Validate checks a resource's complete new configuration, given the current one. Any error other than an *Error
	// becomes ErrInvalidConfig with the same text.
	Validate func(oldest metadata.Release, r metadata.ConfigResource, after, before map[string]string) error
}

// NodeOptions returns the options for a node. static holds its settings without dynamic configuration, and current
// returns the effective settings. It fails if static's topic defaults are invalid.
func NodeOptions(clusterID string, static *config.Node, current func() *config.Node) (Options, error) {
	b := static.Broker()
	topic, err := static.Topic(nil)
	if err != nil {
		return Options{}, err
	}
	v := config.Validator{Node: current}
	return Options{
		ClusterID: clusterID, NodeID: b.NodeID,
		DefaultPartitions: b.NumPartitions, DefaultReplicationFactor: int16(b.DefaultReplicationFactor),
		MinInsyncReplicas: topic.MinInsyncReplicas, UncleanLeaderElection: topic.UncleanLeaderElectionEnable,
		NoUncleanRecovery: !static.UncleanRecovery(),
		RecoveryTimeoutMs: static.UncleanRecoveryTimeoutMs(),
		NoTopicDeletion:   !b.DeleteTopicEnable,
		Features:          metadata.SupportedFeatures(),
		Tokens:            static.DelegationTokens(),
		Validate: func(oldest metadata.Release, r metadata.ConfigResource, after, before map[string]string) error {
			resource := config.Resource{Type: config.ResourceType(r.Type), Name: r.Name}
			return rejection(v.Validate(oldest, resource, after, before))
		},
	}, nil
}

// rejection converts a *config.Error to an *Error.
func rejection(err error) error {
	var e *config.Error
	if !errors.As(err, &e) {
		return err
	}
	reason := ErrInvalidConfig
	switch {
	case errors.Is(e, config.ErrInvalidRequest):
		reason = ErrInvalidRequest
	case errors.Is(e, config.ErrInvalidTopic):
		reason = ErrInvalidTopic
	}
	return &Error{Reason: reason, Message: e.Message}
}

// Controller evaluates commands. The outcome of each is a [Decision].
type Controller struct {
	o Options
}

// New returns a Controller.
func New(o Options) *Controller { return &Controller{o: o} }

// State is the input of a decision.
type State struct {
	Image *metadata.Image
	// NextOffset is the offset that the first record of the decision will have.
	NextOffset int64
	// Random is the source of random ids, such as topic ids.
	Random io.Reader
	// KRaftVersion is the level of kraft.version, which the quorum keeps outside the image.
	KRaftVersion int16
	// Voters lists the node ids of the quorum, including this node. It is empty on a single node.
	Voters []int32
	// UnknownVoters are the static voters that have not reported their directory id, which kraft.version 1 records.
	UnknownVoters []int32
	// AvoidedLeaders are the brokers that were recently unhealthy. They are elected only if no other replica is eligible,
	// or if an operator asks for it.
	AvoidedLeaders []int32
}

// Decision is the outcome of a command.
type Decision struct {
	Records []metadata.Record
	// Atomic means that the records must be in one batch.
	Atomic bool
	// DryRun means that the client only asked for validation, so the records must not be appended.
	DryRun bool
	// UpgradeKRaft asks the quorum to raise kraft.version to 1 before it appends the records.
	UpgradeKRaft bool
	// Result is the command's result. Each command documents its result type.
	Result any
}

// Command is one of this package's command structs.
type Command interface {
	decide(*decider) (any, error)
}

// Decide computes the records and the result of a command. An error is an *[Error] or comes from State.Random. After an
// error, nothing must be appended.
func (c *Controller) Decide(s State, cmd Command) (Decision, error) {
	d := decider{Options: &c.o, State: s, level: s.Image.MetadataVersion(), atomic: true}
	result, err := cmd.decide(&d)
	if err != nil {
		return Decision{}, err
	}
	if d.atomic && len(d.records) > MaxRecords {
		return Decision{}, reject(ErrPolicyViolation, "Unable to perform excessively large batch operation.")
	}
	return Decision{Records: d.records, Atomic: d.atomic, DryRun: d.dryRun, UpgradeKRaft: d.upgradeKRaft,
		Result: result}, nil
}

// decider is the state of one decision.
type decider struct {
	*Options
	State
	level   int16 // current metadata.version
	records []metadata.Record
	atomic  bool
	dryRun  bool // the records are not to be appended

	upgradeKRaft bool
	// returned holds the log directories that the command brings back online. The image does not list them yet.
	returned []kafka.UUID
	// late is the field Late of the command that takes a broker out of service.
	late []int32
}

func (d *decider) add(version int16, body metadata.Body) {
	d.records = append(d.records, metadata.Record{Version: version, Body: body})
}

func (d *decider) randomID() (kafka.UUID, error) {
	return NewUUID(d.Random)
}

// NewUUID generates a random version 4 id. As in Kafka, it skips reserved ids, and ids whose text form begins with a
// hyphen and would look like a command-line flag.
func NewUUID(random io.Reader) (kafka.UUID, error) {
	for range 1000 {
		var id kafka.UUID
		if _, err := io.ReadFull(random, id[:]); err != nil {
			return id, fmt.Errorf("generate a random id: %w", err)
		}
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if !id.Reserved() && id.String()[0] != '-' {
			return id, nil
		}
	}
	return kafka.ZeroUUID, fmt.Errorf("generate a random id: the source repeats itself")
}

const elrFeature = metadata.ELRVersionFeature

func (d *decider) elrEnabled() bool { return d.Image.FeatureLevel(elrFeature) >= 1 }

// isActive reports whether a broker may lead and count as in sync.
func (d *decider) isActive(broker int32) bool {
	b := d.Image.Broker(broker)
	return b != nil && b.Active()
}

// topicConfig resolves a topic configuration that has the same name as its broker key. It returns false if there is no
// dynamic value, in which case the node's properties apply.
func (d *decider) topicConfig(topic, key string) (string, bool) {
	for _, r := range []metadata.ConfigResource{
		metadata.TopicConfigs(topic),
		{Type: metadata.ResourceBroker, Name: fmt.Sprint(d.NodeID)},
		metadata.ClusterConfigs,
	} {
		if v, ok := d.Image.Config(r).Get(key); ok {
			return config.Trim(v), true
		}
	}
	return "", false
}

// checkEpoch rejects a broker that is not registered, or not with that epoch.
func (d *decider) checkEpoch(broker int32, epoch int64) (*metadata.Broker, error) {
	b := d.Image.Broker(broker)
	if b == nil {
		return nil, reject(ErrStaleBrokerEpoch, "No broker registration found for broker id %d", broker)
	}
	if b.Epoch != epoch {
		return nil, reject(ErrStaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d", b.Epoch, epoch)
	}
	return b, nil
}
