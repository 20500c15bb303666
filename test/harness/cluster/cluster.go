//go:build oracle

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

	"tidemark/internal/kafka"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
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
	Combined    []Kind            // nodes with both roles; their ids begin at 1
	Brokers     []Kind            // their ids follow
	Controllers int               // nodes with only that role; their ids begin at 101. 1 if there would be none
	Controller  Kind              // of those; Java if empty
	Dynamic     bool              // the metadata log names the voters, and the settings only bootstrap servers
	Secured     bool              // SASL_SSL with SCRAM on all listeners, and an authorizer
	Racks       bool              // broker n is in "rack-n", and consumers may read there
	Tiered      bool              // remote storage; see store
	Measured    bool              // Kafka's default settings and JVM options, and no proxies
	Kafka       string            // the version of the Java nodes and tools; oracle.Version if empty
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
	Controllers, Brokers []*Node // a combined node is in both
	Kafka                *oracle.Kafka
	*network

	owner     testing.TB
	options   Options
	security  *security          // nil: PLAINTEXT
	store     *store             // nil without remote storage
	afterStop []func(testing.TB) // see Finish
	committed chronicle
}

// Start starts a cluster and waits until all brokers serve.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	c := New(t, o)
	c.Format(t)
	c.Launch(t)
	return c
}

// New configures a cluster. Its nodes are neither formatted nor started.
func New(t testing.TB, o Options) *Cluster {
	t.Helper()
	proc.Tidemark(t) // builds it before any session runs
	java := oracle.Get(t, cmp.Or(o.Kafka, oracle.Version))
	c := &Cluster{Kafka: java, network: newNetwork(t), owner: t, options: o}
	if o.Secured {
		c.security = newSecurity(t)
	}
	if o.Tiered {
		c.store = c.newStore(t)
	}
	if len(o.Combined) == 0 {
		o.Controllers = max(o.Controllers, 1)
	}
	for _, kind := range o.Combined {
		c.AddCombined(kind)
	}
	for range o.Controllers {
		c.AddController(cmp.Or(o.Controller, Java))
	}
	for _, kind := range o.Brokers {
		c.AddBroker(kind)
	}
	t.Cleanup(c.keepLogs)
	return c
}

// Format formats all nodes. The controllers become the first voters.
func (c *Cluster) Format(t testing.TB) {
	t.Helper()
	var voters []string
	for _, n := range c.Controllers {
		directory := kafka.UUID{0: 1, 15: byte(n.ID)}
		voters = append(voters, fmt.Sprintf("%d@%s:%v", n.ID, n.VoterAddr, directory))
	}
	for _, n := range c.Nodes() {
		n.format(t, "--initial-controllers", strings.Join(voters, ","))
	}
}

// Launch starts all nodes and waits until they serve.
func (c *Cluster) Launch(t testing.TB) {
	t.Helper()
	for _, n := range slices.Concat(c.Controllers, c.Brokers) {
		if !n.Running() {
			n.Launch(t)
		}
	}
	for _, n := range c.Nodes() {
		n.WaitReady(t)
	}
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

// AddCombined is AddBroker for a node that is a controller too. The settings of all nodes then name it.
func (c *Cluster) AddCombined(kind Kind) *Node {
	n := c.AddBroker(kind)
	n.Settings["process.roles"] = "broker,controller"
	n.Settings["listeners"] += ",CONTROLLER://" + n.ControllerAddr
	if c.advertisesControllers() {
		n.Settings["advertised.listeners"] += ",CONTROLLER://" + n.VoterAddr
	}
	c.enlist(n)
	return n
}

// AddController is AddCombined without the broker role.
func (c *Cluster) AddController(kind Kind) *Node {
	n := c.newNode(int32(101+len(c.Nodes())-len(c.Brokers)), kind)
	n.Addr = n.ControllerAddr
	c.configure(n, map[string]string{"process.roles": "controller", "tidemark.admin.listener": n.AdminAddr,
		"listeners": "CONTROLLER://" + n.ControllerAddr})
	if c.advertisesControllers() {
		n.Settings["advertised.listeners"] = "CONTROLLER://" + n.VoterAddr
	}
	c.enlist(n)
	return n
}

// advertisesControllers reports whether the Java nodes accept a controller's listener among the advertised ones.
func (c *Cluster) advertisesControllers() bool { return !oracle.Before(c.Kafka.Version, "3.9") }

func (c *Cluster) enlist(controller *Node) {
	c.Controllers = append(c.Controllers, controller)
	for _, n := range c.Nodes() {
		maps.Copy(n.Settings, c.quorumSetting())
	}
}

func (c *Cluster) quorumSetting() map[string]string {
	var voters, addresses []string
	for _, n := range c.Controllers {
		voters, addresses = append(voters, fmt.Sprintf("%d@%s", n.ID, n.VoterAddr)), append(addresses, n.VoterAddr)
	}
	if c.options.Dynamic {
		return map[string]string{"controller.quorum.bootstrap.servers": strings.Join(addresses, ",")}
	}
	return map[string]string{"controller.quorum.voters": strings.Join(voters, ",")}
}

// Broker returns the broker with an id.
func (c *Cluster) Broker(id int32) *Node { return c.Brokers[id-1] }

// Nodes returns the brokers, then the other controllers.
func (c *Cluster) Nodes() []*Node { return slices.Concat(c.Brokers, c.Others(c.Brokers...)) }

// Others returns the controllers that are not among some nodes.
func (c *Cluster) Others(nodes ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Controllers), func(n *Node) bool { return slices.Contains(nodes, n) })
}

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
	n.Settings = map[string]string{"node.id": fmt.Sprint(n.ID), "log.dirs": n.Dir}
	maps.Copy(n.Settings, c.quorumSetting())
	if !c.options.Measured {
		maps.Copy(n.Settings, quickSettings)
	}
	for _, more := range []map[string]string{commonSettings, role, c.security.nodeSettings(), c.store.nodeSettings(),
		c.options.Settings} {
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
