package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/simnet"
)

// Program is the program that a node runs.
type Program string

// The programs.
const (
	Java Program = "kafka"
	Go   Program = "tidemark"
)

// Options describes a cluster.
type Options struct {
	Combined    []Program         // nodes in combined mode; their ids begin at 1
	Brokers     []Program         // their ids follow
	Controllers int               // nodes with only that role; their ids begin at 101. 1 if there would be none
	Controller  Program           // the program of those controllers; Java if empty
	Dynamic     bool              // the metadata log names the voters, and the settings only bootstrap servers
	Secured     bool              // SASL_SSL with SCRAM on all listeners, and an authorizer
	RSA         bool              // the nodes of a Secured cluster have RSA keys, as in the guides, and not P-256 keys
	Racks       bool              // broker n is in "rack-n", and consumers may read there
	Tiered      bool              // remote storage; see Store
	Measured    bool              // each program's default settings and JVM options, and no proxies
	Proxied     bool              // keeps the proxies of a Measured cluster, for delays and network partitions
	Kafka       string            // the version of the Java nodes and tools; oracle.Version if empty
	Release     string            // metadata.version; the newest if empty
	Settings    map[string]string // for all nodes
	Network     *simnet.Network   // if set, the nodes are simulated; otherwise they are processes on loopback
}

// The usual sets of brokers.
var (
	Mixed   = []Program{Java, Go, Go}
	AllGo   = []Program{Go, Go, Go}
	AllJava = []Program{Java, Java, Java}
)

// Cluster is a set of nodes. They end with the test that started the cluster.
type Cluster struct {
	Controllers, Brokers []*Node // a combined node is in both
	KafkaVersion         string  // the version with which Java nodes and tools next start
	Options              Options
	Store                *Store // nil without remote storage
	timing

	owner     testing.TB
	env       environment
	security  *security                  // nil for PLAINTEXT
	removed   []*Node                    // brokers that have left the cluster
	endpoints atomic.Pointer[[]endpoint] // broker addresses, for clients on other goroutines
	steps     []string                   // see Logf
	afterStop []func(testing.TB)         // see Finish
	committed metadataHistory
	// compactsUnevenly is set once a fault may have made some replicas of the coordinators' topics roll and compact.
	compactsUnevenly bool
	// clockWasAhead is set once a coordinator may have written records with timestamps in the future.
	clockWasAhead bool
}

type endpoint struct {
	broker int32
	addr   string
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
	c := &Cluster{KafkaVersion: cmp.Or(o.Kafka, oracle.Version), owner: t, Options: o}
	if c.Simulated() {
		c.env, c.timing = newSimulation(c), simulatedTiming
	} else {
		c.env, c.timing = newLoopback(c), realTiming
	}
	if o.Secured {
		c.security = newSecurity(t)
	}
	if o.Tiered {
		c.Store = c.newStore(t)
	}
	if len(o.Combined) == 0 {
		o.Controllers = max(o.Controllers, 1)
	}
	for _, program := range o.Combined {
		c.AddCombined(program)
	}
	for range o.Controllers {
		c.AddController(cmp.Or(o.Controller, Java))
	}
	for _, program := range o.Brokers {
		c.AddBroker(program)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Report())
		}
	})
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
		n.format(t, oracle.ClusterID, "--initial-controllers", strings.Join(voters, ","))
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
		n.AwaitReady(t)
	}
}

// AddBroker configures one more broker. It is neither formatted nor started.
func (c *Cluster) AddBroker(program Program) *Node {
	n := c.newNode(int32(len(c.Brokers)+len(c.removed)+1), program)
	c.setBrokers(append(c.Brokers, n))
	inner := "," + cmp.Or(c.Options.Settings["inter.broker.listener.name"], "BROKER") + "://"
	c.configure(n, map[string]string{"process.roles": "broker", "tidemark.admin.listener": n.AdminAddr,
		"listeners":            "CLIENT://" + n.Addr + inner + n.innerAddr,
		"advertised.listeners": "CLIENT://" + n.Addr + inner + n.proxyAddr})
	if c.Options.Racks {
		n.Settings["broker.rack"] = fmt.Sprint("rack-", n.ID)
		n.Settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	}
	return n
}

// AddCombined is AddBroker for a node that is a controller too. The settings of all nodes then name it.
func (c *Cluster) AddCombined(program Program) *Node {
	n := c.AddBroker(program)
	n.Settings["process.roles"] = "broker,controller"
	n.Settings["listeners"] += ",CONTROLLER://" + n.ControllerAddr
	if c.advertisesControllers() {
		n.Settings["advertised.listeners"] += ",CONTROLLER://" + n.VoterAddr
	}
	c.registerController(n)
	return n
}

// AddController is AddCombined without the broker role.
func (c *Cluster) AddController(program Program) *Node {
	n := c.newNode(int32(101+len(c.Nodes())-len(c.Brokers)), program)
	n.Addr = n.ControllerAddr
	c.configure(n, map[string]string{"process.roles": "controller", "tidemark.admin.listener": n.AdminAddr,
		"listeners": "CONTROLLER://" + n.ControllerAddr})
	if c.advertisesControllers() {
		n.Settings["advertised.listeners"] = "CONTROLLER://" + n.VoterAddr
	}
	c.registerController(n)
	return n
}

// advertisesControllers reports whether the Java nodes accept a controller's listener among the advertised ones.
func (c *Cluster) advertisesControllers() bool { return !oracle.Before(c.KafkaVersion, "3.9") }

func (c *Cluster) registerController(controller *Node) {
	c.Controllers = append(c.Controllers, controller)
	for _, n := range c.Nodes() {
		maps.Copy(n.Settings, c.QuorumSetting())
	}
}

func (c *Cluster) setBrokers(brokers []*Node) {
	var endpoints []endpoint
	for _, n := range brokers {
		endpoints = append(endpoints, endpoint{n.ID, n.Addr})
	}
	c.Brokers = brokers
	c.endpoints.Store(&endpoints)
}

// RemoveBroker stops a broker that has no replicas, and unregisters it.
func (c *Cluster) RemoveBroker(t testing.TB, n *Node) {
	t.Helper()
	n.Stop(t)
	c.setBrokers(without(c.Brokers, n))
	c.removed = append(c.removed, n)
	c.MustTidemark(t, "kafka-cluster", slices.Concat([]string{"unregister", "--bootstrap-server", c.Broker(2).Addr,
		"--id", fmt.Sprint(n.ID)}, c.ToolArgs(t))...)
}

// Broker returns the broker with an id.
func (c *Cluster) Broker(id int32) *Node {
	return c.Brokers[slices.IndexFunc(c.Brokers, func(n *Node) bool { return n.ID == id })]
}

// Nodes returns the brokers, then the other controllers.
func (c *Cluster) Nodes() []*Node { return slices.Concat(c.Brokers, c.Others(c.Brokers...)) }

// Others returns the controllers that are not among some nodes.
func (c *Cluster) Others(nodes ...*Node) []*Node { return without(c.Controllers, nodes...) }

func without[T comparable](all []T, unwanted ...T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return slices.Contains(unwanted, one) })
}

// Simulated reports whether the nodes run in a testing/synctest bubble.
func (c *Cluster) Simulated() bool { return c.Options.Network != nil }

// Kafka returns the distribution that the Java nodes run. Nothing else in this package needs a JDK.
func (c *Cluster) Kafka(t testing.TB) *oracle.Kafka { return oracle.Get(t, c.KafkaVersion) }

func (c *Cluster) hasJava() bool { return slices.ContainsFunc(c.Nodes(), (*Node).runsJava) }
