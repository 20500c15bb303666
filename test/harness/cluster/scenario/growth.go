package scenario

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/manual"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

// singleNode returns a cluster in which only node 1 runs, on its own. Its controller is the same node without the
// broker role. The other brokers know only the controller's address, and they find a snapshot there.
func singleNode(t *testing.T, o cluster.Options) *cluster.Cluster {
	c := cluster.New(t, o)
	useRoomyDirs(t, c)
	controller, first := c.Controllers[0], c.Broker(1)
	controller.ID, first.ControllerAddr = first.ID, controller.Addr
	first.Settings["controller.quorum.voters"] = ""
	for _, key := range []string{"node.id", "log.dirs", "controller.quorum.voters"} {
		controller.Settings[key] = first.Settings[key]
	}
	delete(controller.Settings, "listeners")
	delete(controller.Settings, "advertised.listeners")
	for _, n := range c.Brokers[1:] {
		delete(n.Settings, "controller.quorum.voters")
		n.Settings["controller.quorum.bootstrap.servers"] = controller.Addr
	}
	first.Settings["process.roles"] = "broker,controller"
	first.Start(t)
	user := []string{"--bootstrap-server", first.Addr, "--alter", "--entity-type", "users", "--entity-name", "u"}
	c.MustTidemark(t, "kafka-configs", append(user, "--add-config", cluster.Mechanism+"=[password=p]")...)
	c.MustTidemark(t, "kafka-configs", append(user, "--delete-config", cluster.Mechanism)...) // this causes the snapshot
	return c
}

// useRoomyDirs makes spread independent of the host's free space. The brokers must not have started yet.
func useRoomyDirs(t *testing.T, c *cluster.Cluster) {
	if !c.Simulated() {
		for _, n := range c.Brokers {
			n.Settings["log.dirs"] = proc.RoomyDir(t) + "/data"
		}
	}
}

// spread gives all partitions three replicas with the commands of the manual.
func spread(t *testing.T, c *cluster.Cluster, topics ...string) {
	script := strings.NewReplacer("kafka1:9092", c.Broker(2).Addr, "tidemark ", proc.Tidemark(t)+" ").
		Replace(manualBlock(t, "set-replication-factor"))
	cluster.UntilSuccess(t, script, func() proc.Result { return proc.Run(t, "", "sh", "-ec", script) })
	awaitReplicas(t, c, "1,2,3", topics)
}

func awaitReplicas(t *testing.T, c *cluster.Cluster, brokers string, topics []string) {
	for _, topic := range topics {
		c.WaitFor(t, topic, "replicas on "+brokers, func(p cluster.Partition) bool {
			return cluster.InSync(p) && fmt.Sprint(slices.Sorted(slices.Values(p.Replicas))) ==
				"["+strings.ReplaceAll(brokers, ",", " ")+"]"
		})
	}
}

// GrowSingleNode follows the manual from a single node to a controller with two brokers, under load. The options must
// describe real processes: one controller and three brokers, of which only the last may run Java.
func GrowSingleNode(t *testing.T, o cluster.Options) {
	c := singleNode(t, o)
	first, controller := c.Broker(1), c.Controllers[0]
	open := []string{"--controller", controller.Addr}
	c.CreateTopic(t, "grown", nil, []int32{1}, []int32{1}, []int32{1})
	w := c.StartWorkload(t, "grown")
	w.UseCoordinators(t)
	topics := append([]string{w.Topic}, cluster.CoordinatorTopics...)

	first.Stop(t)
	first.Start(t, open...)
	id := strings.Fields(c.MustTidemark(t, "kafka-cluster", "cluster-id", "--bootstrap-server", first.Addr))[2]
	c.MustTidemark(t, "kafka-storage", "format", "--cluster-id="+id, "-c", node.WriteProperties(t, c.Broker(3).Settings))
	c.Broker(2).Start(t)
	c.Broker(3).Start(t)
	spread(t, c, topics...)
	w.AwaitProgress(t)
	first.Kill(t)
	first.Start(t, open...)
	w.AwaitProgress(t)
	for _, command := range []string{"set-replication-factor 2 --all-topics", "decommission --broker 1"} {
		c.MustTidemark(t, "cluster", append(strings.Fields(command), "--apply", "--bootstrap-server", c.Broker(2).Addr)...)
	}
	awaitReplicas(t, c, "2,3", topics)
	c.Controllers[0] = first
	grown := w.Check(t)

	c.CreateTopic(t, "later", nil, []int32{2, 3}, []int32{3, 2})
	later := c.StartWorkload(t, "later")
	first.Stop(t)
	c.Controllers[0] = controller
	controller.Start(t, open...)
	// A broker repeats a request that it has forwarded just as it learns of the new controller. The repetition of an
	// unregistration fails, so both brokers first have to apply a change of that controller.
	c.CreateTopic(t, "after-restart", nil, []int32{2, 3}, []int32{3, 2})
	c.MustTidemark(t, "kafka-cluster", "unregister", "--bootstrap-server", c.Broker(3).Addr, "--id", "1")
	c.Broker(2).Kill(t)
	c.Broker(2).Start(t)
	later.Check(t)
	w.CheckTransactionOffsets(t, grown)
	c.CheckAgain(t)
}

// manualBlock returns the first block of commands in the manual that contains a text.
func manualBlock(t *testing.T, text string) string {
	page := manual.Read(t, "doc/guides/scaling.md")
	for _, block := range regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(page, -1) {
		if strings.Contains(block, text) {
			return block
		}
	}
	t.Fatalf("the manual has no commands with %q", text)
	return ""
}
