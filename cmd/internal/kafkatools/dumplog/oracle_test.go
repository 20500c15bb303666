//go:build oracle

package dumplog

import (
	"strings"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/test/harness/oracle"
)

func TestRemoteMetadataLooksAsInKafka(t *testing.T) {
	line := remoteMetadataArgs(t)
	theirs := oracle.Get(t, oracle.Version).MustTool(t, "kafka-dump-log", strings.Fields(line)...)
	if !strings.Contains(theirs, "DELETE_SEGMENT_FINISHED") || !strings.Contains(theirs, "Optional[CustomMetadata") {
		t.Fatalf("Kafka prints too little:\n%s", theirs)
	}
	clitest.Expect(t, Tool, line, 0, strings.Join(strings.Fields(theirs), " "))
}
