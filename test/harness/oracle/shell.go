package oracle

import (
	"path/filepath"
	"testing"
)

// Shell returns a Kafka that can run kafka-metadata-shell, whose jars are fetched when the cache has none. Its JVM for
// tools ends with the test.
func (k *Kafka) Shell(t testing.TB) *Kafka {
	t.Helper()
	shell := &Kafka{Version: k.Version, libs: filepath.Join(filepath.Dir(k.libs), "shell"), classes: k.classes,
		toolsLog: k.toolsLog}
	err := produceOnce(shell.libs, func(dir string) error {
		return fetch(k.Version, dir, "org.apache.kafka:kafka-shell:"+k.Version)
	})
	if err != nil {
		t.Fatalf("NOT TESTED WITH THE SHELL OF KAFKA %s: %v", k.Version, err)
	}
	t.Cleanup(func() {
		if shell.runner != nil {
			shell.drop(shell.runner)
		}
	})
	return shell
}
