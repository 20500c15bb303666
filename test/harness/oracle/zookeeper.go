package oracle

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// ZooKeeper is a standalone ZooKeeper on loopback. The jars of Kafka 2 and 3 include one.
type ZooKeeper struct {
	*proc.Process
	Dir  string // dataDir
	Addr string // host:port
}

// StartZooKeeper starts a ZooKeeper on a directory, with more settings if they are given, and waits until it listens.
func (k *Kafka) StartZooKeeper(t testing.TB, dir string, more map[string]string) *ZooKeeper {
	t.Helper()
	port := proc.FreePorts(t, 1)[0]
	all := map[string]string{"dataDir": dir, "clientPort": fmt.Sprint(port), "clientPortAddress": "127.0.0.1",
		"admin.enableServer": "false", "maxClientCnxns": "0", "preAllocSize": "64", "forceSync": "no", "tickTime": "2000"}
	maps.Copy(all, more)
	z := &ZooKeeper{Dir: dir, Addr: fmt.Sprint("127.0.0.1:", port)}
	z.Process = proc.Start(t, "zookeeper-"+k.Version, "java", k.java(k.serverLog, []string{"-Xmx128m"}, "Runner", "guard",
		"org.apache.zookeeper.server.quorum.QuorumPeerMain", writeProperties(t, all))...)
	z.WaitListening(t, z.Addr)
	return z
}

// StartInZooKeeperMode starts a broker with exactly the given settings, and waits until it listens on addr. It may not
// serve yet.
func (k *Kafka) StartInZooKeeperMode(t testing.TB, addr string, settings map[string]string) *Node {
	t.Helper()
	n := &Node{Kafka: k, Dir: settings["log.dirs"], Addr: addr, Config: writeProperties(t, settings)}
	n.Process = proc.Start(t, "kafka-"+k.Version, k.brokerJava(t), k.ServerArgs(n.Config, 512)...)
	n.WaitListening(t, addr)
	return n
}

// brokerJava returns the java program for a broker. Before Kafka 3.9.1, its SASL logins fail on Java 24 and later.
func (k *Kafka) brokerJava(t testing.TB) string {
	t.Helper()
	if !Before(k.Version, "3.9.1") {
		return "java"
	}
	program := filepath.Join(must.Value(os.UserCacheDir()), "tidemark-java-"+oldestJava, "bin", "java")
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("Kafka %s needs Java %s, which .ci/install provides: %v", k.Version, oldestJava, err)
	}
	return program
}

func writeProperties(t testing.TB, settings map[string]string) string {
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		text = fmt.Appendf(text, "%s=%s\n", key, settings[key])
	}
	name := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(name, text, 0o644); err != nil {
		t.Fatal(err)
	}
	return name
}
