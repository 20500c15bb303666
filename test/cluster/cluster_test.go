//go:build cluster

package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/test/oracle"
	"tidemark/test/proc"
)

// Kind is the program that a node runs.
type Kind string

const (
	Java Kind = "kafka"
	Go   Kind = "tidemark"
)

const (
	sessionTimeout = 3 * time.Second // broker.session.timeout.ms
	maxLag         = 3 * time.Second // replica.lag.time.max.ms
)

// Options describes a cluster.
type Options struct {
	Controllers int               // their ids begin at 101; 1 if zero
	Controller  Kind              // Java if empty
	Brokers     []Kind            // their ids begin at 1
	Secured     bool              // SASL_SSL with SCRAM on all listeners, and an authorizer
	Racks       bool              // broker n is in "rack-n", and consumers may read there
	Measured    bool              // Kafka's default settings and JVM options, and no proxies
	Release     string            // metadata.version; the newest if empty
	Settings    map[string]string // for all nodes
}

// The usual sets of brokers.
var (
	Mixed = []Kind{Java, Go, Go}
	AllGo = []Kind{Go, Go, Go}
)

// Cluster is a set of nodes. They end with the test that started the cluster.
type Cluster struct {
	Controllers, Brokers []*Node
	Kafka                *oracle.Kafka
	*network

	owner     testing.TB
	options   Options
	security  *security          // nil: PLAINTEXT
	afterStop []func(testing.TB) // see Finish
}

// Start starts a cluster and waits until all brokers serve.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	proc.Tidemark(t) // builds it before any session runs
	c := &Cluster{Kafka: oracle.Get(t, oracle.Version), network: newNetwork(t), owner: t, options: o}
	if o.Secured {
		c.security = newSecurity(t)
	}
	for i := range cmp.Or(o.Controllers, 1) {
		c.Controllers = append(c.Controllers, c.newNode(int32(101+i), cmp.Or(o.Controller, Java)))
	}
	t.Cleanup(c.keepLogs)
	for _, n := range c.Controllers {
		c.configure(n, map[string]string{"process.roles": "controller", "tidemark.admin.listener": n.AdminAddr,
			"listeners": "CONTROLLER://" + n.innerAddr, "advertised.listeners": "CONTROLLER://" + n.proxyAddr})
		n.Addr = n.innerAddr
		n.Format(t)
		n.Launch(t)
	}
	for _, kind := range o.Brokers {
		n := c.AddBroker(kind)
		n.Format(t)
		n.Launch(t)
	}
	for _, n := range c.Nodes() {
		n.WaitReady(t)
	}
	return c
}

// AddBroker configures one more broker. It is neither formatted nor started.
func (c *Cluster) AddBroker(kind Kind) *Node {
	n := c.newNode(int32(len(c.Brokers)+1), kind)
	c.Brokers = append(c.Brokers, n)
	inner := "," + cmp.Or(c.options.Settings["inter.broker.listener.name"], "BROKER") + "://"
	c.configure(n, map[string]string{"process.roles": "broker", "tidemark.admin.listener": n.AdminAddr,
		"listeners":            "CLIENT://" + n.Addr + inner + n.innerAddr,
		"advertised.listeners": "CLIENT://" + n.Addr + inner + n.proxyAddr})
	if c.options.Racks {
		n.Settings["broker.rack"] = fmt.Sprint("rack-", n.ID)
		n.Settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	}
	return n
}

// Broker returns the broker with an id.
func (c *Cluster) Broker(id int32) *Node { return c.Brokers[id-1] }

// Nodes returns the brokers, then the controllers.
func (c *Cluster) Nodes() []*Node { return slices.Concat(c.Brokers, c.Controllers) }

var commonSettings = map[string]string{
	"controller.listener.names":      "CONTROLLER",
	"inter.broker.listener.name":     "BROKER",
	"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,BROKER:PLAINTEXT,CLIENT:PLAINTEXT",
}

var quickSettings = map[string]string{
	"broker.session.timeout.ms":              fmt.Sprint(sessionTimeout.Milliseconds()),
	"broker.heartbeat.interval.ms":           "500",
	"replica.lag.time.max.ms":                fmt.Sprint(maxLag.Milliseconds()),
	"replica.fetch.backoff.ms":               "200",
	"initial.broker.registration.timeout.ms": fmt.Sprint(proc.Patience.Milliseconds()),
	"auto.leader.rebalance.enable":           "false",

	"group.initial.rebalance.delay.ms":         "0",
	"group.consumer.heartbeat.interval.ms":     "500",
	"group.consumer.min.heartbeat.interval.ms": "500",
	"offsets.topic.num.partitions":             "3",
	"transaction.state.log.num.partitions":     "3",
	"log.cleaner.dedupe.buffer.size":           "4194304",
	"num.network.threads":                      "1",

	"share.coordinator.state.topic.num.partitions": "3",
	"group.share.heartbeat.interval.ms":            "500",
	"group.share.min.heartbeat.interval.ms":        "500",
}

func (c *Cluster) configure(n *Node, role map[string]string) {
	var voters []string
	for _, voter := range c.Controllers {
		voters = append(voters, fmt.Sprintf("%d@%s", voter.ID, voter.proxyAddr))
	}
	n.Settings = map[string]string{"node.id": fmt.Sprint(n.ID), "log.dirs": n.Dir,
		"controller.quorum.voters": strings.Join(voters, ",")}
	if !c.options.Measured {
		maps.Copy(n.Settings, quickSettings)
	}
	for _, more := range []map[string]string{commonSettings, role, c.security.nodeSettings(), c.options.Settings} {
		maps.Copy(n.Settings, more)
	}
}

// keepLogs saves the output of all nodes if the test has failed.
func (c *Cluster) keepLogs() {
	t := c.owner
	if !t.Failed() {
		return
	}
	dir, err := os.MkdirTemp("", "tidemark-cluster-")
	must(t, err)
	for _, n := range c.Nodes() {
		must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.log", n.ID)), []byte(n.History()), 0o600))
		if n.Kind == Go {
			t.Logf("the last lines of %v:\n%s", n, proc.Tail(n.History(), 8))
		}
	}
	t.Logf("the output of all nodes is in %s", dir)
}
