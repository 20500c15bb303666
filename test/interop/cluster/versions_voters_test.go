//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/versions"
)

// TestVersionsControllers replaces the controllers of each version, and gives them back.
func TestVersionsControllers(t *testing.T) {
	versions.Open(t, versions.Controllers, func(t *testing.T, r versions.Release) {
		canBeDynamic, thorough := !oracle.Before(r.Version, "3.9"), versions.Thorough() || *fullFlag
		if !canBeDynamic || thorough {
			t.Run("static", func(t *testing.T) { exchangeCombinedNodes(t, r.Version, false) })
		}
		if canBeDynamic {
			t.Run("dynamic", func(t *testing.T) { exchangeCombinedNodes(t, r.Version, true) })
		}
		if thorough {
			t.Run("separate", func(t *testing.T) { exchangeSeparateControllers(t, r.Version) })
		}
	})
}

// voterSettings allow ACLs, and make snapshots frequent.
func voterSettings() map[string]string {
	settings := map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users": "User:ANONYMOUS", "metadata.log.max.record.bytes.between.snapshots": "20000"}
	maps.Copy(settings, patientJava)
	return settings
}

// exchangeCombinedNodes passes three voters to Tidemark and back. Broker 4 stays with Java.
func exchangeCombinedNodes(t *testing.T, version string, dynamic bool) {
	c := Start(t, Options{Combined: []Kind{Java, Java, Java}, Dynamic: dynamic, Kafka: version, Settings: voterSettings()})
	java := c.AddBroker(Java) // one of 3.9 never finds the voters if it has fetched from a first leader that then fails
	java.Format(t)
	java.Start(t)
	w := c.StartLoad(t, "exchange")
	w.ChangeMetadata()
	if !oracle.Before(version, "3.9") { // 3.7 reloads a coordinator at each change of its partition, and loses requests
		w.UseCoordinators(t)
	}
	levels := maps.Collect(java.storedImage(t).Features())
	if !dynamic {
		w.replaceDisk(t, c.Others(c.ActiveController(t))[0])
	}
	w.exchange(t, Go, activeFirst)
	java.changeEverything(t)
	w.changeLeaders(t)
	w.restartFromSnapshot(t, java)
	w.exchange(t, Java, activeFirst)
	for _, n := range c.Brokers {
		n.wantEverything(t)
		if got := maps.Collect(n.storedImage(t).Features()); !maps.Equal(got, levels) {
			t.Errorf("%v has the levels %v, want %v", n, got, levels)
		}
	}
	if *fullFlag {
		w.takeOverKilled(t, Go)
		w.takeOverKilled(t, Java)
	}
	w.judgeWithJava(t)
}

// replaceDisk starts Tidemark in place of a Java voter, on an empty directory that nobody has formatted.
func (w *Load) replaceDisk(t *testing.T, n *Node) {
	t.Helper()
	logStep(t, "%v becomes %s on an empty disk", n, Go)
	n.stopCleanly(t)
	must(t, os.RemoveAll(n.Dir))
	n.Kind = Go
	w.settle(t)
}

// restartFromSnapshot waits until the snapshots of all voters hold the changes so far. It then takes the metadata log
// from a broker, which must fetch such a snapshot.
func (w *Load) restartFromSnapshot(t *testing.T, broker *Node) {
	t.Helper()
	c := w.cluster
	_, q := c.Quorum(t)
	c.growMetadataLog(t, w.topic, 1)
	for _, n := range c.Controllers {
		retry(t, "a snapshot of "+n.String(), func(context.Context) error {
			names, err := filepath.Glob(n.metadataFile("*.checkpoint"))
			newer := func(name string) bool {
				return filepath.Base(name) > metalog.SnapshotID{EndOffset: q.HighWatermark}.FileName()
			}
			if err == nil && !slices.ContainsFunc(names, newer) {
				return fmt.Errorf("none of %q reaches offset %d", names, q.HighWatermark)
			}
			return err
		})
	}
	logStep(t, "%v restarts without its metadata log", broker)
	broker.stopCleanly(t)
	must(t, os.RemoveAll(broker.metadataFile("")))
	w.settle(t)
	if _, err := os.Stat(broker.metadataFile("00000000000000000000.log")); err == nil {
		t.Errorf("%v has copied the log from its beginning", broker)
	}
}

// exchangeSeparateControllers replaces nodes that are only controllers, and then the last Java broker. Only after that
// can the level rise beyond what its Kafka knows.
func exchangeSeparateControllers(t *testing.T, version string) {
	o := Options{Brokers: Mixed, Kafka: version, Settings: voterSettings()}
	if *fullFlag {
		o.Controllers = 3
	}
	c := Start(t, o)
	w, java := c.StartLoad(t, "separate"), c.Broker(1)
	w.ChangeMetadata()
	level := c.Level(t, metadata.MetadataVersionFeature)
	w.exchange(t, Go, activeLast)
	if *fullFlag {
		w.exchange(t, Java, activeLast)
		w.exchange(t, Go, activeFirst)
	}
	if level < metadata.NewestLevel {
		java.refuseUpgrade(t, fmt.Sprint("metadata.version=", level+1), "Broker 1 only supports versions")
		java.refuseUpgrade(t, "share.version=2", "Broker 1 ")
	}
	java.Become(t, Go)
	upgrade := []string{"upgrade"}
	for _, f := range metadata.SupportedFeatures() {
		upgrade = append(upgrade, "--feature", fmt.Sprint(f.Name, "=", f.Max))
	}
	retry(t, "the upgrade", func(context.Context) error {
		if r := java.features(t, upgrade...); r.Exit != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.ActiveController(t).Kill(t)
	w.settle(t)
	for _, n := range c.Nodes() {
		if got := n.storedImage(t).MetadataVersion(); got != metadata.NewestLevel {
			t.Errorf("%v is at level %d", n, got)
		}
	}
	w.judgeWithJava(t)
}

// features runs Tidemark's kafka-features against a broker.
func (n *Node) features(t *testing.T, args ...string) proc.Result {
	return proc.Run(t, "", proc.Tidemark(t), append([]string{"kafka-features", "--bootstrap-server", n.Addr}, args...)...)
}

func (n *Node) refuseUpgrade(t *testing.T, feature, reason string) {
	t.Helper()
	retry(t, "the refusal of "+feature, func(context.Context) error {
		r := n.features(t, "upgrade", "--feature", feature)
		if r.Exit == 0 {
			t.Fatalf("%s was accepted: %+v", feature, r)
		}
		if !strings.Contains(r.Stdout+r.Stderr, reason) {
			return fmt.Errorf("%q is missing in %+v", reason, r)
		}
		return nil
	})
}

// TestVersionsRefusedControllers tries each disk that an operator might give to a voter of an old cluster, and then
// follows the advice.
func TestVersionsRefusedControllers(t *testing.T) {
	versions.Closed(t, versions.Controllers, func(t *testing.T, r versions.Release) {
		c := Start(t, Options{Combined: []Kind{Java, Java, Java}, Kafka: r.Version, Settings: patientJava})
		c.CreateTopic(t, "old", nil, c.firstBrokers())
		c.fillTopic(t, "old", 10)
		n := c.Broker(3)
		n.stopCleanly(t)
		advice := n.refusalOn(t, n.Dir)
		n.refusalOn(t, t.TempDir())
		formatted := t.TempDir()
		c.Kafka.MustTool(t, "kafka-storage", "format", "-t", oracle.ClusterID, "-c", n.configOn(t, formatted))
		n.refusalOn(t, formatted)

		c.Kafka = oracle.Get(t, "3.9.2")
		n.Start(t)
		for _, other := range c.Others(n) {
			c.WaitInSync(t, "old")
			other.Become(t, Java)
		}
		n.waitForTool(t, "upgraded to", "kafka-features", strings.Fields(advice)...)
		c.AwaitVoters(t)
		w := c.StartLoad(t, "upgraded")
		w.exchange(t, Go, activeFirst)
		c.checkTopic(t, "old", 10)
		w.Judge(t)
	})
}

func (n *Node) configOn(t *testing.T, dir string) string {
	settings := maps.Clone(n.Settings)
	settings["log.dirs"] = dir
	return propertiesFile(t, settings)
}

var upgradeCommand = regexp.MustCompile(`kafka-features.sh --bootstrap-server HOST:PORT (upgrade .*)`)

// refusalOn checks and starts Tidemark with the node's settings on a directory. Both must be refused, and change
// nothing. It returns the arguments that the refusal suggests for kafka-features.
func (n *Node) refusalOn(t *testing.T, dir string) (advice string) {
	t.Helper()
	before := filesOf(t, dir)
	for _, flags := range [][]string{{"--check"}, nil} {
		r := proc.Run(t, "", proc.Tidemark(t), append([]string{"serve", "--config", n.configOn(t, dir)}, flags...)...)
		match := upgradeCommand.FindStringSubmatch(r.Stdout + r.Stderr)
		if r.Exit != 1 || match == nil || !strings.Contains(r.Stdout+r.Stderr, " 3.9") {
			t.Fatalf("serve %v gives no advice: %+v", flags, r)
		}
		advice = match[1]
		t.Log(proc.Tail(r.Stdout+r.Stderr, 3))
	}
	if after := filesOf(t, dir); !maps.Equal(before, after) {
		t.Errorf("the files have changed from\n%v\nto\n%v", before, after)
	}
	return advice
}
