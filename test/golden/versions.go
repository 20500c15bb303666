package golden

import (
	"os"
	"path/filepath"
	"testing"
)

// OlderKafka returns a copy of the log directory that an older Kafka left after a clean stop: 2.8.2 (ZooKeeper mode),
// 3.2.3 (KRaft without metadata.version) or 3.3.2 (level 7).
//
// Each is of node 1. Its topic "orders" has one partition with the values a, b and c, and group "old" has committed
// offset 2. In 3.3.2, the topic has configs that Kafka 4 refuses: message.downconversion.enable,
// message.timestamp.difference.max.ms and segment.bytes=100000.
func OlderKafka(t testing.TB, version string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(ownDir(), "versions", version))); err != nil {
		t.Fatalf("directory of Kafka %s: %v", version, err)
	}
	return dir
}

// TieredDir returns the folder of the case with tiered storage, which package tiertest reads.
func TieredDir() string { return filepath.Join(ownDir(), "tiered") }
