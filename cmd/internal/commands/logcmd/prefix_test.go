package logcmd

import (
	"os"
	"strings"
	"testing"

	"tidemark/internal/kafka"
)

func TestStorageRootSuggestsTheKeyPrefix(t *testing.T) {
	root := t.TempDir()
	if _, stderr, _ := callLog(t, "ls", root); strings.Contains(stderr, "key.prefix") {
		t.Errorf("an empty directory: %s", stderr)
	}
	if err := os.MkdirAll(root+"/prod/kafka/orders-"+kafka.UUID{9}.String()+"/0", 0o755); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"ls", "cat", "verify"} {
		_, stderr, status := callLog(t, command, root)
		if status != 2 || !strings.Contains(stderr, "key.prefix: "+root+"/prod/kafka\n") {
			t.Errorf("%s: status %d: %s", command, status, stderr)
		}
	}
}
