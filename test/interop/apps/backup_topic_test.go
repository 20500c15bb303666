//go:build oracle

package apps

import (
	"context"
	"testing"

	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/restoretest"
)

func TestRestoreTopicIntoKafka(t *testing.T) {
	t.Parallel()
	kafka := node.Start(t, node.Kafka{}, node.Quick, node.LongSessions, singleReplicas)
	f := restoretest.New(t, kafka.Addr, func(_ context.Context, args ...string) (string, int) {
		r := proc.Run(t, "", proc.Tidemark(t), args...)
		return r.Stdout + r.Stderr, r.Exit
	})
	f.DeleteUnderGroup()
	f.RestoreStrictTopic()
	f.RestoreShareGroup()
	f.RestoreFromOtherCluster()
}
