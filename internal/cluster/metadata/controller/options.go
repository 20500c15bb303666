package controller

import (
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// Options describes a Controller's node; [NodeOptions] fills it in from the node's settings.
type Options struct {
	ClusterID                string
	NodeID                   int32
	DefaultPartitions        int32                   // num.partitions
	DefaultReplicationFactor int16                   // default.replication.factor
	FollowsOffsetsTopic      bool                    // see config.ReplicationDefaults
	InitialMinISR            int32                   // min.insync.replicas of a new cluster; 0 means MinInsyncReplicas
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
		FollowsOffsetsTopic: static.FollowsOffsetsTopic(), InitialMinISR: static.InitialMinISR(),
		MinInsyncReplicas: topic.MinInsyncReplicas, UncleanLeaderElection: topic.UncleanLeaderElectionEnable,
		NoUncleanRecovery: !static.UncleanRecovery(),
		RecoveryTimeoutMs: static.UncleanRecoveryTimeoutMs(),
		NoTopicDeletion:   !b.DeleteTopicEnable,
		Features:          metadata.SupportedFeatures(),
		Tokens:            static.DelegationTokens(),
		Validate: func(oldest metadata.Release, r metadata.ConfigResource, after, before map[string]string) error {
			resource := config.Resource{Type: config.ResourceType(r.Type), Name: r.Name}
			return fromConfigError(v.Validate(oldest, resource, after, before))
		},
	}, nil
}
