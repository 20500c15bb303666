//go:build oracle

package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/versions"
)

// TestVersionsStandby takes a broker through the steps from a standby to a full member, and gives it to Kafka.
func TestVersionsStandby(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Standby, func(t *testing.T, r versions.Release) {
		m := startMembership(t, r.Version)
		_ = t.Run("standby", m.standby) && t.Run("assigned", m.assignedByHand) && t.Run("chosen", m.chosen) &&
			t.Run("hand-back", m.handBack)
	})
}

// assignedByHand gives a chosen broker a partition. Kafka 4.4 allows that only while its cordon is lifted.
func (m membership) assignedByHand(t *testing.T) {
	m.stop(t)
	m.ours.Settings["tidemark.membership"] = "chosen"
	m.ours.Start(t)
	alter := func(cordoned int, change ...string) {
		m.java.waitForTool(t, "Completed", "kafka-configs",
			append([]string{"--alter", "--entity-type", "brokers", "--entity-name", "2"}, change...)...)
		m.awaitRecord(t, "the cordon", func(i *metadata.Image) bool { return len(i.Broker(2).CordonedLogDirs) == cordoned })
	}
	m.seed(t, "assigned", 1)
	alter(0, "--add-config", "cordoned.log.dirs=")
	m.awaitProbe(t, m.ours, http.StatusOK, "takes any new partition")
	m.moveReplicas(t, "assigned", []int32{2, 1})
	alter(2, "--delete-config", "cordoned.log.dirs")
	m.checkTopic(t, "assigned", seeded)
}

// TestVersionsDirectories gives a release the directories of a broker that Tidemark has begun, and Tidemark those of a
// broker that came from ZooKeeper. In a thorough run, the first one also loses files.
func TestVersionsDirectories(t *testing.T) {
	t.Parallel()
	versions.Open(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		t.Run("begun by Tidemark", func(t *testing.T) {
			m := startMembership(t, r.Version)
			m.ours.Start(t)
			m.seed(t, "copied", 1, 2)
			_ = t.Run("forwarding", m.forwardsAlike) && (!versions.Thorough() || m.loseFiles(t)) &&
				t.Run("hand-back", m.handBack)
		})
		if r.Version == migratingRelease {
			t.Run("begun with ZooKeeper", joinMigratedCluster)
		}
	})
}

// TestVersionsRefusedStandby follows the advice that a standby gets in an older cluster.
func TestVersionsRefusedStandby(t *testing.T) {
	t.Parallel()
	versions.Closed(t, versions.Standby, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Brokers: []Kind{Java}, Kafka: r.Version})
		n := c.AddBroker(Go)
		n.Settings["tidemark.membership"] = "standby"
		if oracle.Before(r.Version, "3.7") {
			n.refusedWith(t, "the cluster is too old")
			return
		}
		n.refusedWith(t, "needs cordoned", "upgrade every node that runs a Kafka before 4.3", "level: 1, 101")
		c.upgradeJava(t, oracle.Version)
		c.follow(t, n.refusedWith(t, "needs cordoned", "or raise the level"))
		n.Launch(t)
		membership{Cluster: c}.awaitProbe(t, n, http.StatusOK, "ready")
	})
}

// TestVersionsRefusedBrokers follows the advice that a broker gets in a cluster before 3.7: first the binaries, and
// then the level. The partitions of such a cluster have no directories in the metadata.
func TestVersionsRefusedBrokers(t *testing.T) {
	t.Parallel()
	versions.Closed(t, versions.Brokers, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Brokers: []Kind{Java, Java}, Kafka: r.Version})
		c.CreateTopic(t, "old", nil, []int32{1, 2}, []int32{2, 1})
		c.fillTopic(t, "old", 10, 20)
		c.CreateTopic(t, "sole", nil, []int32{2})
		c.fillTopic(t, "sole", 30)
		own, empty, formatted := c.Broker(2), c.AddBroker(Go), c.AddBroker(Go)
		formatted.Format(t)
		c.Brokers = c.Brokers[:2]
		refuseAll := func(wanted ...string) string {
			own.stopCleanly(t)
			defer own.Start(t)
			empty.refusedWith(t, wanted...)
			formatted.refusedWith(t, wanted...)
			return own.refusedWith(t, wanted...)
		}
		refuseAll("runs Kafka 3.6 or older", "upgrade every node that runs a Kafka before 3.7 to 3.9")
		c.upgradeJava(t, "3.9.2")
		if oracle.Before(r.Version, "3.3") { // its level is one that no node of Tidemark reads
			c.follow(t, refuseAll("metadata.version"))
		} else {
			c.follow(t, refuseAll("the cluster is too old: it has metadata.version=", "; raise the level"))
		}
		own.handOver(t, Go)
		c.checkTopic(t, "sole", 30)
		c.checkTopic(t, "old", 10, 20)
		c.Brokers = append(c.Brokers, empty, formatted)
		c.Launch(t)
		c.moveReplicas(t, "old", []int32{3, 2}, []int32{4, 1})
		c.checkTopic(t, "old", 10, 20)
		own.handOver(t, Java)
		c.checkTopic(t, "old", 10, 20)
	})
}

// upgradeJava restarts the Java nodes with the binaries of another version.
func (c *Cluster) upgradeJava(t *testing.T, version string) {
	t.Helper()
	c.Kafka = oracle.Get(t, version)
	for _, n := range append(c.Others(), c.Brokers...) {
		if n.Kind == Java {
			n.Become(t, Java)
		}
	}
}

// refusedWith checks that a start of Tidemark on the node's directory ends with a message, and changes no file, and
// that a check says the same. It returns the message. The start would wait for a controller longer than the test.
func (n *Node) refusedWith(t *testing.T, wanted ...string) (message string) {
	t.Helper()
	must(t, os.MkdirAll(n.Dir, 0o700))
	before := filesOf(t, n.Dir)
	for _, flags := range [][]string{{"--check"}, nil} {
		retry(t, "a refusal", func(context.Context) error {
			r := proc.Run(t, "", proc.Tidemark(t), append([]string{"serve", "--config", propertiesFile(t, n.Settings),
				"--set", "initial.broker.registration.timeout.ms=3600000"}, flags...)...)
			if message = r.Stdout + r.Stderr; r.Exit == 2 { // a check has little patience with a busy machine
				return errors.New(message)
			} else if r.Exit != 1 {
				t.Fatalf("%+v", r)
			}
			return nil
		})
		must(t, lacks(message, wanted...))
		if after := filesOf(t, n.Dir); !maps.Equal(before, after) {
			t.Fatalf("the files have changed from %v to %v", before, after)
		}
	}
	t.Log(message)
	return message
}

// filesOf returns the checksum of each file below a directory.
func filesOf(t *testing.T, dir string) map[string]uint32 {
	sums := map[string]uint32{}
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !e.IsDir() {
			content, err = os.ReadFile(path)
		}
		sums[path] = crc32.ChecksumIEEE(content)
		return err
	}))
	return sums
}

var advisedCommand = regexp.MustCompile(`kafka-features.sh (--bootstrap-server .*)`)

// follow runs the command in a message with Kafka's tool, and waits until the brokers know the new level.
func (c *Cluster) follow(t *testing.T, message string) {
	t.Helper()
	match, n := advisedCommand.FindStringSubmatch(message), c.Broker(1)
	if match == nil {
		t.Fatal("no command in:", message)
	}
	before := n.Level(t, metadata.MetadataVersionFeature)
	c.Kafka.MustTool(t, "kafka-features", strings.Fields(strings.Replace(match[1], "HOST:PORT", n.Addr, 1))...)
	retry(t, "a higher level", func(context.Context) error {
		if now := n.Level(t, metadata.MetadataVersionFeature); now <= before {
			return fmt.Errorf("it is %d", now)
		}
		return nil
	})
}
