// Package survey collects the state of a whole cluster from its nodes. A single node is a cluster of one.
//
// A survey is fast enough to run for every page of the web UI, because nodes respond from memory and from their
// indexes. A node that does not respond in time is marked, and the rest of the survey remains valid.
//
// A survey takes three rounds of requests. Each node describes itself (state.go), the brokers measure the lag of
// the committed offsets (unread.go), and the coordinators return the offsets again for groups that seem to have
// missed records (commits.go). Fields that end in Ms are Unix timestamps or durations in milliseconds.
package survey

import (
	"cmp"
	"net/netip"
	"slices"

	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/serve/incident"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// Cluster is the result of a survey. It is shared and must not be modified.
type Cluster struct {
	AtMs int64
	Self int32 // the node that took the survey
	// Image is the surveying node's metadata. It is empty early during startup, and stale while no controller is
	// reachable.
	Image *metadata.Image
	// Nodes holds the registered brokers, the voters and the node itself, sorted by id.
	Nodes []Node
	// Partitions holds what the leaders reported. A partition is missing if it has no leader or an unresponsive one.
	Partitions map[kafka.TopicPartition]*Partition
	// Groups holds the groups of the coordinators that have responded, sorted by id.
	Groups []Group
}

// Node returns the node with the given id, or nil.
func (c *Cluster) Node(id int32) *Node {
	i, found := slices.BinarySearchFunc(c.Nodes, id, func(n Node, id int32) int { return cmp.Compare(n.ID, id) })
	if !found {
		return nil
	}
	return &c.Nodes[i]
}

// Group returns the group with the given id, or nil.
func (c *Cluster) Group(id string) *Group {
	i, found := slices.BinarySearchFunc(c.Groups, id, func(g Group, id string) int { return cmp.Compare(g.ID, id) })
	if !found {
		return nil
	}
	return &c.Groups[i]
}

// Node is a broker, a controller or both.
type Node struct {
	ID         int32
	Broker     *metadata.Broker // nil unless registered as a broker
	Controller bool             // the node is a voter or has responded as a controller
	// Err is why the node did not respond, or nil if it did. It wraps [noderpc.ErrKafka] for a Kafka node, of which a
	// survey knows only the metadata.
	Err error
	State
}

// State is what a node reports about itself.
type State struct {
	StartedMs int64 `json:"StartedMs"`
	// ClockMs is the node's wall clock.
	ClockMs int64 `json:"ClockMs,omitempty"`
	// NotReadyReason says why the node is not ready, as /ready does. During startup and shutdown, the node reports no
	// disks, partitions or groups.
	NotReadyReason string `json:"Trouble"`
	// Health is the node's own verdict. While a disk is stalled, the node reports no disks, partitions or groups.
	Health health.Status `json:"Health,omitzero"`
	// Standby means that the broker stays fenced on purpose.
	Standby bool `json:"Standby"`
	// Standalone means that the node is the whole cluster, and its own controller.
	Standalone bool `json:"Alone"`
	// ReadOnly means that the node serves immutable directories. Partitions missing from them have no leader.
	ReadOnly bool `json:"ReadOnly"`
	// Remarks lists the problems that do not affect readiness, as /ready does.
	Remarks []string `json:"Remarks"`
	// ControllerSilenceMs is the time since an active controller last responded, if that exceeds the session timeout.
	ControllerSilenceMs int64               `json:"ControllerSilenceMs"`
	Quorum              *quorum.Status      `json:"Quorum"` // nil unless the node is a controller in a cluster
	Disks               []Disk              `json:"Disks"`
	Incidents           []incident.Incident `json:"Incidents"`
	// ControllerIncidents are those of the controller listeners.
	ControllerIncidents []incident.Incident `json:"ControllerIncidents,omitempty"`
	// RejectedStores holds, by listener, why the node does not use a changed keystore or truststore.
	RejectedStores map[string]string `json:"RejectedStores,omitempty"`
	// GroupsMissing says why the node's coordinator has not listed all its groups, or is "".
	GroupsMissing string `json:"GroupsMissing"`
	// Unusable holds up to maxUnusable replicas whose logs the broker cannot use. Only their names and Offline are set.
	Unusable []Partition `json:"Unusable"`
	// Served means that a client has produced or fetched here since startup.
	Served bool `json:"Served"`
	// Tiers is nil without tiered storage.
	Tiers *TieringState `json:"Tiers,omitempty"`
	Setup
	ListenerState
}

// ListenerState shows whether a broker's advertised addresses work.
type ListenerState struct {
	ClientHosts incident.ClientHosts `json:"ClientHosts,omitzero"`
	// CertificateMismatches holds the names in the certificate of each listener whose advertised host is not among them.
	CertificateMismatches map[string]string `json:"CertificateMismatches,omitempty"`
	// CertificateExpiries holds when the first certificate of each TLS listener expires, in Unix milliseconds.
	CertificateExpiries map[string]int64 `json:"CertificateExpiries,omitempty"`
}

// Setup holds the settings of a broker that the metadata does not show.
type Setup struct {
	// InternalReplicas holds the configured replication factor of each internal topic.
	InternalReplicas map[string]int `json:"InternalReplicas"`
	// Sockets holds the bound address of each listener.
	Sockets map[string]netip.AddrPort `json:"Sockets"`
	// ControllerEndpoints holds the node's own controller listeners, even if they are not open.
	ControllerEndpoints []metadata.Endpoint `json:"ControllerEndpoints,omitempty"`
	// DeadLetters holds the broker's rules for DLQ topics.
	DeadLetters *config.DeadLetterTopics `json:"DeadLetters"`
}

// Disk is a log directory.
type Disk struct {
	Path       string           `json:"Path"`
	Offline    string           `json:"Offline"`    // the error, or ""
	TotalBytes int64            `json:"TotalBytes"` // file system size; 0 if unknown
	FreeBytes  int64            `json:"FreeBytes"`  // 0 if unknown
	TopicBytes map[string]int64 `json:"TopicBytes"` // total size of each topic's replicas in this directory
}

// Partition is the state of a partition as its leader reports it.
type Partition struct {
	kafka.TopicPartition
	Offline string `json:"Offline,omitempty"` // why the leader cannot use its log; the other fields are then 0

	Start         int64 `json:"Start,omitempty"`  // the log start offset
	Stable        int64 `json:"Stable,omitempty"` // the last stable offset
	HighWatermark int64 `json:"HighWatermark,omitempty"`
	End           int64 `json:"End,omitempty"` // the log end offset
	Bytes         int64 `json:"Bytes,omitempty"`
	// RemoteOffsets and RemoteBytes measure the part of the log that is only in remote storage. Bytes excludes it.
	RemoteOffsets int64 `json:"RemoteOffsets,omitempty"`
	RemoteBytes   int64 `json:"RemoteBytes,omitempty"`
	// NewestMs is the largest timestamp of the newest records, or 0.
	NewestMs int64 `json:"NewestMs,omitempty"`
	// LastDataMs is the timestamp of the last batch of data if transaction markers are known to be much newer, or else 0.
	LastDataMs int64 `json:"LastDataMs,omitempty"`
	// Rate is the write rate in offsets per second, estimated from the record timestamps of the last few minutes.
	Rate float64 `json:"Rate,omitempty"`
	// MinInSync is the min.insync.replicas that the leader applies.
	MinInSync  int                       `json:"MinInSync,omitempty"`
	Stragglers []replica.LaggingFollower `json:"Stragglers,omitempty"`
	// Undated means that there was no time to read NewestMs or Rate.
	Undated bool `json:"Undated,omitempty"`

	Retention
	DeletedEarly logdir.EarlyDeletion `json:"DeletedEarly,omitzero"`
}

// Retention holds the retention and compaction settings of a log, with broker defaults applied.
type Retention struct {
	// RetentionMs and RetentionBytes are 0 if unlimited, or if cleanup.policy does not include delete.
	RetentionMs    int64 `json:"RetentionMs,omitempty"`
	RetentionBytes int64 `json:"RetentionBytes,omitempty"`
	Compacted      bool  `json:"Compacted,omitempty"`
	// Tiered means that segments are uploaded to remote storage. LocalMs and LocalBytes are then the local retention
	// limits, or 0 if unlimited.
	Tiered     bool  `json:"Copies,omitempty"`
	LocalMs    int64 `json:"LocalMs,omitempty"`
	LocalBytes int64 `json:"LocalBytes,omitempty"`
}

// RetentionOf returns the retention of a log. A limit of 0 becomes 1, because 0 means unlimited here.
func RetentionOf(c commitlog.Config) Retention {
	limit := func(c *commitlog.Config, value int64) int64 {
		if value < 0 || !c.CleanupPolicy.Delete() {
			return 0
		}
		return max(value, 1)
	}
	r := Retention{RetentionMs: limit(&c, c.RetentionMs), RetentionBytes: limit(&c, c.RetentionBytes),
		Compacted: c.CleanupPolicy.Compact(), Tiered: c.RemoteCopyEnabled()}
	local := c.Local()
	if r.Tiered {
		r.LocalMs, r.LocalBytes = limit(local, local.RetentionMs), limit(local, local.RetentionBytes)
	}
	return r
}

// Group is a group of any type with its lag.
type Group struct {
	group.Status
	Coordinator int32
	// Lags holds the lag of each entry of Offsets. For a share group, Offsets holds start offsets and has no commit times.
	Lags []Lag
}
