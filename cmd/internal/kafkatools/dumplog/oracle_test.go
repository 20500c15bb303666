//go:build long || oracle

package dumplog

import (
	"strings"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/recording"
)

func TestRemoteMetadataLooksAsInKafka(t *testing.T) {
	line := remoteMetadataArgs(t)
	withoutDir := strings.NewReplacer(tieredDir, "$DIR").Replace
	theirs := recording.Value(t, recording.Open(t), withoutDir(line), func() string {
		return withoutDir(oracle.Get(t, oracle.Version).MustTool(t, "kafka-dump-log", strings.Fields(line)...))
	})
	theirs = strings.ReplaceAll(theirs, "$DIR", tieredDir)
	if !strings.Contains(theirs, "DELETE_SEGMENT_FINISHED") || !strings.Contains(theirs, "Optional[CustomMetadata") {
		t.Fatalf("Kafka prints too little:\n%s", theirs)
	}
	clitest.Expect(t, Tool, line, 0, strings.Join(strings.Fields(theirs), " "))
}
