//go:build dist && linux

package image

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/harness/must"
)

// TestPublicClusters runs the first ten files with three controllers that a search by common file names found. Their
// facts are reduced as those of a project.
func TestPublicClusters(t *testing.T) {
	t.Parallel()
	var files []composeFile
	data, err := os.ReadFile("testdata/clusters.json")
	must.Succeed(t, err, json.Unmarshal(data, &files))
	for _, file := range files {
		t.Run(file.Repository, func(t *testing.T) {
			t.Parallel()
			c := up(t, file)
			c.write("before")
			c.activeController().stop(syscall.SIGKILL)
			c.write("after")
			c.expect("before", "after")
			c.stop(slices.DeleteFunc(c.running(), (*container).isBroker)...) // the worst order for separate brokers
			c.stop(c.running()...)
		})
	}
}

// ownComposeFile reads the project's own compose file, whose layout it knows.
func ownComposeFile(t *testing.T) (file composeFile) {
	text, err := os.ReadFile("../../../packaging/image/compose.yaml")
	must.Succeed(t, err)
	health := regexp.MustCompile(`healthcheck: {test: "(.*?)"`)
	for line := range strings.SplitSeq(string(text), "\n") {
		last := len(file.Services) - 1
		if variable, ok := strings.CutPrefix(line, "      - "); ok {
			file.Services[last].Env = append(file.Services[last].Env, variable)
		} else if check := health.FindStringSubmatch(line); check != nil {
			file.Services[last].Health = script(check[1:])
		} else if strings.HasPrefix(line, "  ") && !strings.HasPrefix(line, "   ") {
			file.Services = append(file.Services, service{spec: spec{Names: []string{strings.Trim(line, " :")}}})
		}
	}
	return file
}

// Nothing refuses connections here: a container that has ended has no address, and returns with another one. The
// killed one returns with an empty volume too.
func TestComposeCluster(t *testing.T) {
	t.Parallel()
	const data = "/var/lib/kafka/data"
	c := up(t, ownComposeFile(t))
	c.write("before")
	dead := c.activeController()
	dead.stop(syscall.SIGKILL)
	c.disconnect(dead)
	c.write("after")
	must.Succeed(t, os.RemoveAll(dead.Root+data), os.Mkdir(dead.Root+data, 0o755), os.Chmod(dead.Root+data, 0o777))
	c.start(dead).ready()
	for _, node := range c.nodes {
		c.stop(node)
		_, err := os.Stat(node.Root + data + "/.kafka_cleanshutdown")
		must.Succeed(t, err)
	}
	c.startAll()
	c.write("restarted")
	c.expect("before", "after", "restarted")
}

// Each controller starts only when the one before it is healthy, so the first ones cannot resolve the others' names.
func TestInitialControllers(t *testing.T) {
	t.Parallel()
	file := composeFile{Env: []string{"KAFKA_CLUSTER_ID=abcdefghijklmnopqrstuv",
		"KAFKA_INITIAL_CONTROLLERS=2@node2:9293:AAAAAAAAAAAAAAAAAAAAaQ,0@node0:9093:AAAAAAAAAAAAAAAAAAAAZw," +
			"1@node1:9193:AAAAAAAAAAAAAAAAAAAAaA",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
		"KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=SCRAM-SHA-256", "KAFKA_CONTROLLER_PASSWORD=replaced-secret",
		"KAFKA_CREATE_TOPICS=early:1:3"},
		Setup: []string{"until kafka-topics.sh --bootstrap-server node0:9092 --describe --topic early; do sleep 0.1; done"}}
	for id := range 3 {
		file.Services = append(file.Services, service{AfterHealthy: true,
			spec:   spec{Names: []string{fmt.Sprint("node", id)}, Env: []string{fmt.Sprint("KAFKA_CFG_NODE_ID=", id)}},
			Health: strings.Fields(fmt.Sprint("nc -z localhost ", 9093+100*id))})
	}
	c := up(t, file)
	c.write("before")
	c.stop(c.nodes...)
	c.startAll()
	c.activeController().stop(syscall.SIGKILL)
	c.write("after")
	c.expect("before", "after")
}
