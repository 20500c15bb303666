package container

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
)

// TestPublicClusters translates the compose files that test/dist/image runs as clusters.
func TestPublicClusters(t *testing.T) {
	var projects []struct {
		Repository string
		Env        []string
		Services   []struct{ Names, Env []string }
	}
	data, err := os.ReadFile("../../../../test/dist/image/testdata/clusters.json")
	if err == nil {
		err = json.Unmarshal(data, &projects)
	}
	if err != nil || len(projects) < 10 {
		t.Fatalf("%d projects, %v", len(projects), err)
	}
	for _, project := range projects {
		t.Run(project.Repository, func(t *testing.T) {
			ids, clusters := map[int32]bool{}, map[string]bool{}
			for _, service := range project.Services {
				s, err := translate(parseInput(strings.Join(slices.Concat(project.Env, service.Env), "\n")))
				if err != nil {
					t.Fatal(err)
				}
				ids[s.nodeID], clusters[s.clusterID] = true, true
				checkNodeOfCluster(t, s, service.Names)
			}
			if len(ids) != len(project.Services) || len(clusters) != 1 {
				t.Errorf("node ids %v, cluster ids %v", ids, clusters)
			}
		})
	}
}

func checkNodeOfCluster(t *testing.T, s *startConfig, names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.ignored)) {
		if whyUnsupported(name) == "" {
			t.Errorf("%s is ignored: %s", name, s.ignored[name])
		}
	}
	if key := "transaction.state.log.replication.factor"; s.origin[key] == "" && s.properties[key] != "" {
		t.Errorf("node %d has the defaults of a single node", s.nodeID)
	}
	if config.BrokerOnly(s.properties) {
		return
	}
	node, err := config.NewNode(s.properties)
	if err != nil {
		t.Fatal(err)
	}
	port := node.Controller().Listeners[0].Port
	if !slices.ContainsFunc(node.Broker().QuorumVoters, func(v config.Voter) bool {
		return v.ID == s.nodeID && v.Port == port && slices.Contains(names, v.Host)
	}) || len(s.controllerAddresses) > 0 {
		t.Errorf("node %d does not serve the other voters where they look for it", s.nodeID)
	}
}

func TestFormatWithInitialControllers(t *testing.T) {
	own, dir := kafka.UUID{2}.String(), t.TempDir()
	variables := "KAFKA_CFG_NODE_ID=0\nKAFKA_CLUSTER_ID=abc\nKAFKA_CFG_LOG_DIRS=" + dir +
		"\nKAFKA_INITIAL_CONTROLLERS=1@b:9193:" + kafka.UUID{1}.String() + ",0@a:9093:"
	format := func(directoryID string) error {
		s, err := translate(parseInput(variables + directoryID))
		if err != nil {
			t.Fatal(err)
		}
		return (&commands{env: &cli.Env{Stdout: io.Discard, Now: time.Now}}).format(s)
	}
	if err := format("short"); !strings.Contains(fmt.Sprint(err), "KAFKA_INITIAL_CONTROLLERS") {
		t.Errorf("a malformed directory id: %v", err)
	}
	if err := format(own); err != nil {
		t.Fatal(err)
	}
	meta, err := os.ReadFile(dir + "/meta.properties")
	for _, line := range []string{"cluster.id=abc\n", "node.id=0\n", "directory.id=" + own + "\n"} {
		if !strings.Contains(string(meta), line) {
			t.Errorf("no %q in %q (%v)", line, meta, err)
		}
	}
}

// Such a node may join a quorum. It would then create the internal topics of the whole cluster with one replica.
func TestOneBootstrapServerLeavesTheDefaultsToTheBroker(t *testing.T) {
	s, err := translate(parseInput("KAFKA_NODE_ID=2\nCLUSTER_ID=abc\nKAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=a:9093"))
	if err != nil {
		t.Fatal(err)
	}
	if replicas, set := s.properties["offsets.topic.replication.factor"]; set {
		t.Errorf("the image sets %s replicas for offsets", replicas)
	}
}
