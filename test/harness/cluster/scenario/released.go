package scenario

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
)

// ReleasedSettings makes the released directories look the same on every date, and enforces their ACLs. It keeps
// their inter-broker listener name, because a broker does not join others that are registered without that listener.
var ReleasedSettings = map[string]string{"offsets.retention.minutes": "2147483647",
	"transactional.id.expiration.ms": "2147483647", "super.users": "User:ANONYMOUS",
	"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"inter.broker.listener.name":     "PLAINTEXT",
	"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT"}

// ReleasedNodeOptions describes the cluster of [GrowReleasedNode].
var ReleasedNodeOptions = cluster.Options{Combined: cluster.AllGo, Dynamic: true, Settings: ReleasedSettings}

// ReleasedNode is the single node of a release.
type ReleasedNode struct {
	Release     string
	StaticVoter bool // it first becomes the only voter of a static quorum
}

// ReleasedNodes lists the cases of [GrowReleasedNode] by name.
var ReleasedNodes = map[string]ReleasedNode{"de0028e": {Release: "de0028e"}, "c98f511": {Release: "c98f511"},
	"9b3b8f68": {Release: "9b3b8f68"}, "d68e7870": {Release: "d68e7870"}, "11941821": {Release: "11941821"},
	"fd77b6f7": {Release: "fd77b6f7"}, "b08b83fb": {Release: "b08b83fb"},
	"static voter": {Release: "c98f511", StaticVoter: true}}

// GrowReleasedNode gives the single node of a release two peers, which then do without it. The cluster must be new.
func GrowReleasedNode(t *testing.T, c *cluster.Cluster, from ReleasedNode) {
	useRoomyDirs(t, c)
	Unpack(t, from.Release+"/data.tar.gz", map[string]*cluster.Node{"data": c.Broker(1)})
	if from.StaticVoter {
		startAsStaticVoter(t, c.Broker(1))
	} else {
		c.Broker(1).Start(t)
	}
	growAndLoseFirst(t, c, func() {
		c.Broker(3).AwaitReady(t)
		if c.Simulated() { // the manual's commands need a shell
			for _, topic := range []string{"orders", kafka.OffsetsTopic} {
				c.MoveReplicas(t, topic, slices.Repeat([][]int32{{1, 2, 3}}, len(c.Partitions(t, topic)))...)
				c.WaitInSync(t, topic)
			}
		} else {
			spread(t, c, "orders", kafka.OffsetsTopic)
		}
		c.CompareReplicas(t, "orders")
	})
	c.Broker(2).WantPrinted(t, "orders:0:177 orders:1:212 orders:2:211", "kafka-get-offsets", "--topic", "orders")
	c.Broker(2).WantPrinted(t, "billing orders 1 57 212", "kafka-consumer-groups", "--describe", "--group", "billing")
	c.Broker(3).WantPrinted(t, "'alice' are SCRAM-SHA-256", "kafka-configs", "--describe", "--entity-type", "users")
	checkGrown(t, c)
}

// startAsStaticVoter runs the node as the only static voter, raises kraft.version, and restarts it with its settings.
func startAsStaticVoter(t *testing.T, n *cluster.Node) {
	dynamic := maps.Clone(n.Settings)
	delete(n.Settings, "controller.quorum.bootstrap.servers")
	n.Settings["controller.quorum.voters"] = fmt.Sprintf("%d@%s", n.ID, n.VoterAddr)
	n.Settings["tidemark.controller.open"] = "true"
	n.Start(t)
	n.Cluster.MustTidemark(t, "kafka-features", "--bootstrap-server", n.Addr, "upgrade", "--feature", "kraft.version=1")
	n.Settings = dynamic
	n.RestartAs(t, cluster.Go)
}

// ReleasedControllerOptions describes the cluster of [GrowReleasedController].
var ReleasedControllerOptions = cluster.Options{Controllers: 3, Controller: cluster.Go,
	Brokers: []cluster.Program{cluster.Go, cluster.Go}, Dynamic: true, Settings: ReleasedSettings}

// GrowReleasedController grows the controller of a released cluster, and then leaves only the newest voter.
// The cluster must be new.
func GrowReleasedController(t *testing.T, c *cluster.Cluster) {
	first := c.Controllers[0]
	first.ID, first.Settings["node.id"] = 100, "100"
	Unpack(t, "c98f511/cluster.tar.gz", map[string]*cluster.Node{"c": first, "b1": c.Broker(1), "b2": c.Broker(2)})
	first.Start(t)
	c.Broker(1).Start(t)
	c.Broker(2).Start(t)
	growAndLoseFirst(t, c, func() {})
	WantReleasedClusterData(t, c)
	checkGrown(t, c)

	last := c.Controllers[2]
	for _, n := range c.Others(last) {
		n.LeaveQuorum(t, c.Broker(1).QuorumTool(t))
		c.WantVoters(t, c.Others(n)...)
		n.Stop(t)
		c.Controllers = c.Others(n)
	}
	c.WantMetadataWritable(t)
	checkGrown(t, c)
}

// Unpack gives nodes the directories that a release has written. It returns the directory with the whole archive.
func Unpack(t *testing.T, archive string, owners map[string]*cluster.Node) string {
	t.Helper()
	dir := t.TempDir()
	if r := proc.Run(t, "", "tar", "-xzf", repo.Path("test/released/testdata/"+archive), "-C", dir); r.Exit != 0 {
		t.Fatalf("cannot unpack %s: %+v", archive, r)
	}
	for name, n := range owners {
		n.CopyFrom(t, filepath.Join(dir, name), n.Dir())
	}
	return dir
}

// growAndLoseFirst adds two controllers with the commands of the manual, and kills the first one right after the last
// command. prepare runs before that command.
func growAndLoseFirst(t *testing.T, c *cluster.Cluster, prepare func()) {
	t.Helper()
	first, tool := c.Controllers[0], c.Broker(1).QuorumTool(t)
	launch := func(n *cluster.Node) {
		n.FormatFor(t, first.Identity(t).ClusterID)
		n.Launch(t)
	}
	launch(c.Controllers[1])
	c.Controllers[1].JoinQuorum(t, tool)
	launch(c.Controllers[2])
	prepare()
	c.Controllers[2].JoinQuorum(t, tool)
	first.Kill(t)
	c.WantVoters(t, c.Controllers...)
	c.WantMetadataWritable(t)
}

// checkGrown lets the first controller return, and then restarts all of them.
func checkGrown(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	programs := []cluster.Program{cluster.Go}
	if *Full && !c.Simulated() {
		programs = []cluster.Program{cluster.Java, cluster.Go}
	}
	c.EndFaults(t)
	for _, program := range programs {
		c.KillVoters(t, program)
		c.EndFaults(t)
		c.WantVoters(t, c.Controllers...)
		c.WantMetadataWritable(t)
	}
	c.CheckQuorum(t)
	c.CheckOutput(t)
}

// WantReleasedClusterData checks the topic, the group and the user that the cluster of each release has.
func WantReleasedClusterData(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	c.Broker(1).WantPrinted(t, "copies:0:177 copies:1:212 copies:2:211", "kafka-get-offsets", "--topic", "copies")
	c.Broker(1).WantPrinted(t, "readers copies 1 212 212", "kafka-consumer-groups", "--describe", "--group", "readers")
	c.Broker(2).WantPrinted(t, "'carol' are SCRAM-SHA-512", "kafka-configs", "--describe", "--entity-type", "users")
}
