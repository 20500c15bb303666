package cluster

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"tidemark/test/harness/proc"
)

// timing holds what differs between the real clock and a simulated one. On the real clock waiting is expensive, so
// timeouts are short. In a simulation only work is expensive, so timeouts keep their defaults and clients are slow.
type timing struct {
	SessionTimeout time.Duration // broker.session.timeout.ms
	MaxLag         time.Duration // replica.lag.time.max.ms
	slowdown       time.Duration // multiplies retry backoffs and the intervals of background tasks
	pace           time.Duration // multiplies the pause of a client after a successful step
}

// defaultSession is Kafka's broker.session.timeout.ms.
const defaultSession = 9 * time.Second

// ElectionTimeout is the default of controller.quorum.fetch.timeout.ms.
const ElectionTimeout = 2 * time.Second

var (
	realTiming      = timing{SessionTimeout: 3 * time.Second, MaxLag: 3 * time.Second, slowdown: 1, pace: 1}
	simulatedTiming = timing{SessionTimeout: defaultSession, MaxLag: 30 * time.Second, slowdown: 8, pace: 40}
)

// interval returns the value of a setting that has a given length on the real clock.
func (tm timing) interval(d time.Duration) string {
	return fmt.Sprint((d * tm.slowdown).Milliseconds())
}

var commonSettings = map[string]string{
	"controller.listener.names":      "CONTROLLER",
	"inter.broker.listener.name":     "BROKER",
	"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,CLIENT:PLAINTEXT",
}

// smallSettings save memory and processor time, and leave preferred leader elections to the tests. They also give
// Tidemark Kafka's defaults for replication, so that a scenario runs in the same way on both.
var smallSettings = map[string]string{
	"default.replication.factor":                   "1",
	"min.insync.replicas":                          "1",
	"auto.leader.rebalance.enable":                 "false",
	"offsets.topic.num.partitions":                 "3",
	"transaction.state.log.num.partitions":         "3",
	"share.coordinator.state.topic.num.partitions": "3",
	"log.cleaner.dedupe.buffer.size":               "4194304",
	"num.network.threads":                          "1",
}

// realTimeouts are for nodes on the real clock.
var realTimeouts = map[string]string{
	"broker.session.timeout.ms":                fmt.Sprint(realTiming.SessionTimeout.Milliseconds()),
	"broker.heartbeat.interval.ms":             "500",
	"replica.lag.time.max.ms":                  fmt.Sprint(realTiming.MaxLag.Milliseconds()),
	"replica.fetch.backoff.ms":                 "200",
	"initial.broker.registration.timeout.ms":   fmt.Sprint(proc.Timeout.Milliseconds()),
	"group.initial.rebalance.delay.ms":         "0",
	"group.consumer.heartbeat.interval.ms":     "500",
	"group.consumer.min.heartbeat.interval.ms": "500",
	"group.share.heartbeat.interval.ms":        "500",
	"group.share.min.heartbeat.interval.ms":    "500",
}

// tierSettings make records move to remote storage within seconds.
func (tm timing) tierSettings() map[string]string {
	return map[string]string{
		"remote.log.manager.task.interval.ms":                      tm.interval(300 * time.Millisecond),
		"remote.log.manager.task.retry.backoff.max.ms":             tm.interval(time.Second),
		"log.retention.check.interval.ms":                          tm.interval(300 * time.Millisecond),
		"log.initial.task.delay.ms":                                tm.interval(300 * time.Millisecond),
		"log.segment.delete.delay.ms":                              tm.interval(time.Second),
		"remote.log.metadata.manager.listener.name":                "CLIENT",
		"rlmm.config.remote.log.metadata.topic.num.partitions":     "3",
		"rlmm.config.remote.log.metadata.topic.replication.factor": "3",
		"rlmm.config.remote.log.metadata.topic.min.isr":            "2",
	}
}

func (c *Cluster) configure(n *Node, role map[string]string) {
	n.Settings = map[string]string{"node.id": fmt.Sprint(n.ID), "log.dirs": n.Dir()}
	maps.Copy(n.Settings, c.QuorumSetting())
	if !c.Options.Measured {
		maps.Copy(n.Settings, smallSettings)
		if !c.Simulated() {
			maps.Copy(n.Settings, realTimeouts)
		}
	}
	for _, more := range []map[string]string{commonSettings, role, c.security.nodeSettings(c.owner, n),
		c.Store.nodeSettings(), c.Options.Settings} {
		maps.Copy(n.Settings, more)
	}
}

// QuorumSetting returns the setting through which nodes find the controllers.
func (c *Cluster) QuorumSetting() map[string]string {
	var voters, addresses []string
	for _, n := range c.Controllers {
		voters, addresses = append(voters, fmt.Sprintf("%d@%s", n.ID, n.VoterAddr)), append(addresses, n.VoterAddr)
	}
	if c.Options.Dynamic {
		return map[string]string{"controller.quorum.bootstrap.servers": strings.Join(addresses, ",")}
	}
	return map[string]string{"controller.quorum.voters": strings.Join(voters, ",")}
}
