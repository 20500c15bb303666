//go:build long

package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/eventually"
	"tidemark/test/proc"
)

// TestClusterGuideFiles starts both clusters of doc/guides/cluster.md from its files, and creates the topic that the
// guide uses as its check.
func TestClusterGuideFiles(t *testing.T) {
	page, err := os.ReadFile("../../doc/guides/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	files := regexp.MustCompile("(?s)```properties\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	if len(files) != 3 {
		t.Fatalf("found %d files, want one for each of the three roles", len(files))
	}
	controller, both := files[0][1], files[2][1]
	broker := func(id string) string {
		return strings.NewReplacer("node.id=1", "node.id="+id, "kafka1:9092", "kafka"+id+":9092").Replace(files[1][1])
	}
	for name, nodes := range map[string][]string{
		"four machines":  {controller, broker("1"), broker("2"), broker("3")},
		"three machines": {both, broker("2"), broker("3")},
	} {
		t.Run(name, func(t *testing.T) {
			ports := proc.FreePorts(t, 4)
			local := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
			addresses := strings.NewReplacer("controller:9093", local(0), "kafka1:9093", local(0),
				"kafka1:9092", local(1), "kafka2:9092", local(2), "kafka3:9092", local(3))
			for _, file := range nodes {
				serveFile(t, addresses.Replace(file))
			}
			topics := []string{"kafka-topics", "--bootstrap-server", local(1), "--topic", "orders"}
			eventually.NoError(t, func() error { // a busy machine can fence a broker for a moment
				created, _ := callJoined(t, append(topics, "--create", "--if-not-exists")...)
				described, _ := callJoined(t, append(topics, "--describe")...)
				if !strings.Contains(described, "ReplicationFactor: 3\tConfigs: min.insync.replicas=2") {
					return errors.New(created + described)
				}
				return nil
			})
		})
	}
}

// serveFile starts a node from the text of a server.properties, in a temporary directory and without an admin port.
func serveFile(t *testing.T, properties string) {
	path := t.TempDir() + "/server.properties"
	mustWrite(t, path, []byte(strings.Replace(properties, "/var/lib/tidemark", t.TempDir(), 1)))
	node := proc.Start(t, "node", proc.Tidemark(t), "serve", "--config", path, "--set", "tidemark.admin.listener=")
	eventually.NoError(t, func() error {
		if log := node.Log(); !strings.Contains(log, "tidemark is ready") {
			return fmt.Errorf("the node has printed:\n%s", log)
		}
		return nil
	})
}
