package config

import (
	"slices"
	"time"
)

// MembershipKey says how much of a cluster's work a broker takes on.
const MembershipKey = "tidemark.membership"

// The values of MembershipKey.
const (
	Standby    = "standby" // fenced and cordoned, so it only replicates
	Chosen     = "chosen"  // cordoned, so it gets only the partitions that an operator assigns to it
	FullMember = "full"
)

// Member holds the settings of a broker whose controllers are other nodes.
type Member struct {
	Membership           string
	HeartbeatInterval    time.Duration
	SessionTimeout       time.Duration
	FastFailover         bool // none of failoverKeys is set
	RegistrationTimeout  time.Duration
	ControlledShutdown   bool
	LogDirFailureTimeout time.Duration
	QuorumRequestTimeout time.Duration
	QuorumRetryBackoff   time.Duration

	ReplicaLagTime        time.Duration
	ReplicaSocketTimeout  time.Duration
	ReceiveBufferBytes    int32 // of replica fetchers; -1 if the kernel sizes it
	Fetchers              int32
	FetchWait             time.Duration
	FetchBackoff          time.Duration
	FetchMinBytes         int32
	FetchMaxBytes         int32
	FetchResponseMaxBytes int32
	ThrottleWindows       int32
	ThrottleWindowSize    time.Duration
	RackAware             bool
}

// rackAwareSelector is the only supported value of selectorKey, and the only one that Kafka ships.
const (
	selectorKey       = "replica.selector.class"
	rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
)

// failoverKeys are the configs with which an operator chooses the failover time.
var failoverKeys = []string{"broker.heartbeat.interval.ms", "broker.session.timeout.ms",
	"controller.quorum.election.timeout.ms", "controller.quorum.fetch.timeout.ms"}

func (n *Node) member() Member {
	isSet := func(key string) bool { _, set := n.static[key]; return set }
	return Member{
		Membership:           n.text(MembershipKey),
		HeartbeatInterval:    n.ms("broker.heartbeat.interval.ms"),
		SessionTimeout:       n.ms("broker.session.timeout.ms"),
		FastFailover:         !slices.ContainsFunc(failoverKeys, isSet),
		RegistrationTimeout:  n.ms("initial.broker.registration.timeout.ms"),
		ControlledShutdown:   n.bool("controlled.shutdown.enable"),
		LogDirFailureTimeout: n.ms("log.dir.failure.timeout.ms"),
		QuorumRequestTimeout: n.ms("controller.quorum.request.timeout.ms"),
		QuorumRetryBackoff:   n.ms("controller.quorum.retry.backoff.ms"),

		ReplicaLagTime:        n.ms("replica.lag.time.max.ms"),
		ReplicaSocketTimeout:  n.ms("replica.socket.timeout.ms"),
		ReceiveBufferBytes:    n.replicaReceiveBuffer(),
		Fetchers:              n.int("num.replica.fetchers"),
		FetchWait:             n.ms("replica.fetch.wait.max.ms"),
		FetchBackoff:          n.ms("replica.fetch.backoff.ms"),
		FetchMinBytes:         n.int("replica.fetch.min.bytes"),
		FetchMaxBytes:         n.int("replica.fetch.max.bytes"),
		FetchResponseMaxBytes: n.int("replica.fetch.response.max.bytes"),
		ThrottleWindows:       n.int("replication.quota.window.num"),
		ThrottleWindowSize:    time.Duration(n.int("replication.quota.window.size.seconds")) * time.Second,
		RackAware:             n.text(selectorKey) == rackAwareSelector,
	}
}

// replicaReceiveBuffer treats Kafka's default as unset. That size is usually copied from another file, and would make
// followers on a link with high latency fall out of the ISR.
func (n *Node) replicaReceiveBuffer() int32 {
	const kafkaDefault = 65536
	if bytes := n.int("replica.socket.receive.buffer.bytes"); bytes != kafkaDefault {
		return bytes
	}
	return -1
}

// BrokerOnly reports whether props describe a node that has the broker role but not the controller role.
func BrokerOnly(props map[string]string) bool {
	roles := SplitList(Trim(props["process.roles"]))
	return slices.Contains(roles, "broker") && !slices.Contains(roles, "controller")
}

// checkMembership keeps a node that was meant to join a cluster from starting one of its own.
func (n *Node) checkMembership() error {
	if value, set := n.static[MembershipKey]; set && !BrokerOnly(n.static) {
		return invalidConfig("%s=%s is for a broker that joins a cluster: set process.roles=broker and "+
			"controller.quorum.bootstrap.servers", MembershipKey, value)
	}
	return nil
}
