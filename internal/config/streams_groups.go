package config

import "time"

// StreamsGroups holds the broker's settings for streams groups. A group can override all but MaxSize.
type StreamsGroups struct {
	SessionTimeout        time.Duration // group.streams.session.timeout.ms
	HeartbeatInterval     time.Duration // group.streams.heartbeat.interval.ms
	AssignmentInterval    time.Duration // group.streams.assignment.interval.ms
	InitialRebalanceDelay time.Duration // group.streams.initial.rebalance.delay.ms
	StandbyReplicas       int32         // group.streams.num.standby.replicas
	MaxSize               int32         // group.streams.max.size
}

func (n *Node) streamsGroups() StreamsGroups {
	return StreamsGroups{
		SessionTimeout:        n.ms("group.streams.session.timeout.ms"),
		HeartbeatInterval:     n.ms("group.streams.heartbeat.interval.ms"),
		AssignmentInterval:    n.ms("group.streams.assignment.interval.ms"),
		InitialRebalanceDelay: n.ms("group.streams.initial.rebalance.delay.ms"),
		StandbyReplicas:       n.int("group.streams.num.standby.replicas"),
		MaxSize:               n.int("group.streams.max.size"),
	}
}
