//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// singleNode returns a cluster in which only node 1 runs, on its own. Its controller is the same node without the
// broker role. The other brokers know only the controller's address, and they find a snapshot there.
func singleNode(t *testing.T) *Cluster {
	c := &Cluster{Kafka: oracle.Get(t, oracle.Version), network: newNetwork(t), owner: t}
	controller, first := c.newNode(1, Go), c.AddBroker(Go)
	controller.Dir, controller.Addr = first.Dir, controller.ControllerAddr
	c.configure(controller, map[string]string{"process.roles": "controller", "tidemark.admin.listener": ""})
	c.Controllers = []*Node{controller}
	t.Cleanup(c.keepLogs)
	for _, n := range []*Node{c.AddBroker(Go), c.AddBroker(Java)} {
		delete(n.Settings, "controller.quorum.voters")
		n.Settings["controller.quorum.bootstrap.servers"] = controller.Addr
	}
	first.Settings["process.roles"] = "broker,controller"
	first.Start(t)
	user := []string{"--bootstrap-server", first.Addr, "--alter", "--entity-type", "users", "--entity-name", "u"}
	runOwnTool(t, "kafka-configs", append(user, "--add-config", mechanism+"=[password=p]")...)
	runOwnTool(t, "kafka-configs", append(user, "--delete-config", mechanism)...) // this causes the snapshot
	return c
}

// runOwnTool runs one of Tidemark's command lines with the input "hello", and returns its output.
func runOwnTool(t *testing.T, name string, args ...string) string {
	t.Helper()
	return runUntilSuccess(t, "hello\n", proc.Tidemark(t), append([]string{name}, args...)...)
}

// runUntilSuccess repeats a command, because tools refuse to use a broker that a busy machine has fenced.
func runUntilSuccess(t *testing.T, stdin, program string, args ...string) string {
	t.Helper()
	var r proc.Result
	retry(t, fmt.Sprint(args), func(context.Context) error {
		if r = proc.Run(t, stdin, program, args...); r.Exit != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	return r.Stdout
}

// spread moves all partitions with the commands of the manual.
func (c *Cluster) spread(t *testing.T, brokers string, topics ...string) {
	script := strings.NewReplacer("127.0.0.1:9092", c.Broker(2).Addr, "brokers=1,2,3", "brokers="+brokers,
		"tidemark ", proc.Tidemark(t)+" ", "plan.json", filepath.Join(t.TempDir(), "plan.json"),
	).Replace(manualBlock(t, "brokers=1,2,3"))
	runUntilSuccess(t, "", "sh", "-ec", script)
	for _, topic := range topics {
		c.WaitFor(t, topic, "replicas on "+brokers, func(p Partition) bool {
			return inSync(p) && fmt.Sprint(slices.Sorted(slices.Values(p.Replicas))) ==
				"["+strings.ReplaceAll(brokers, ",", " ")+"]"
		})
	}
}

func TestGrowth(t *testing.T) {
	t.Parallel()
	c := singleNode(t)
	first, controller := c.Broker(1), c.Controllers[0]
	open := []string{"--controller", controller.Addr}
	c.CreateTopic(t, "grown", nil, []int32{1}, []int32{1}, []int32{1})
	w := c.StartLoad(t, "grown")
	w.UseCoordinators(t)
	topics := append([]string{w.topic}, coordinatorTopics...)

	first.stopCleanly(t)
	first.Start(t, open...)
	id := strings.Fields(runOwnTool(t, "kafka-cluster", "cluster-id", "--bootstrap-server", first.Addr))[2]
	runOwnTool(t, "kafka-storage", "format", "-t", id, "-c", propertiesFile(t, c.Broker(3).Settings))
	c.Broker(2).Start(t)
	c.Broker(3).Start(t)
	c.spread(t, "1,2,3", topics...)
	w.Progress(t)
	first.Kill(t)
	first.Start(t, open...)
	w.Progress(t)
	c.spread(t, "2,3", topics...)
	controller.Process = first.Process
	controller.connect()
	booked, _ := w.Judge(t).bookings()

	c.CreateTopic(t, "later", nil, []int32{2, 3}, []int32{3, 2})
	later := c.StartLoad(t, "later")
	first.stopCleanly(t)
	controller.Start(t, open...)
	runOwnTool(t, "kafka-cluster", "unregister", "--bootstrap-server", c.Broker(3).Addr, "--id", "1")
	c.Broker(2).Kill(t)
	c.Broker(2).Start(t)
	later.Judge(t)
	w.checkTellerOffsets(t, booked)
	for _, judge := range c.afterStop {
		judge(t)
	}
}

// manualBlock returns the first block of commands in the manual that contains a text.
func manualBlock(t *testing.T, text string) string {
	page, err := os.ReadFile("../../../doc/guides/cluster.md")
	must(t, err)
	for _, block := range regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(string(page), -1) {
		if strings.Contains(block, text) {
			return block
		}
	}
	t.Fatalf("the manual has no commands with %q", text)
	return ""
}
