//go:build dist && linux

package image

import (
	"encoding/json"
	"fmt"
	"os"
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
