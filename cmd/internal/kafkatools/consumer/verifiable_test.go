package consumer

import (
	"os"
	"path/filepath"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

func TestVerifiableHandsOverItsOffsets(t *testing.T) {
	file := filepath.Join(t.TempDir(), "consumer.properties")
	if err := os.WriteFile(file, []byte("heartbeat.interval.ms=20\nfetch.max.wait.ms=10\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, commits := range []string{"", " --enable-autocommit"} {
		addr := tidemarktest.Start(t, tidemarktest.Options{}).Addr()
		clitest.Produce(t, addr, "t", "a", "b")
		line := "--topic t --group-id g --bootstrap-server " + addr + " --command-config " + file + commits
		first := clitest.Start(t, VerifiableTool, line)
		first.Await(`"maxOffset":1`)
		second := clitest.Start(t, VerifiableTool, line)
		first.Await(`"partitions_revoked","partitions":[{"topic":"t","partition":0}]`)
		first.Await("partitions_assigned")
		first.Stop()
		first.Await("shutdown_requested")
		first.Await("shutdown_complete")
		clitest.Produce(t, addr, "t", "c")
		second.Await(`"count":1,"minOffset":2,"maxOffset":2`)
	}
}
