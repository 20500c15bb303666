//go:build oracle

package apps

import (
	"context"
	"testing"

	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/restoretest"
)

func restoreFixture(t *testing.T, n *node.Node) *restoretest.Fixture {
	return restoretest.New(t, n.Addr, func(_ context.Context, args ...string) (string, int) {
		r := proc.Run(t, "", proc.Tidemark(t), args...)
		return r.Stdout + r.Stderr, r.Exit
	})
}

func TestRestoreTopicIntoKafka(t *testing.T) {
	t.Parallel()
	f := restoreFixture(t, node.Start(t, node.Kafka{}, node.Quick, node.LongSessions, singleReplicas))
	f.DeleteUnderGroup()
	f.RestoreStrictTopic()
	f.RestoreShareGroup()
	f.RestoreFromOtherCluster()
}

func TestRestoreGuideAndFaultsOnKafka(t *testing.T) {
	t.Parallel()
	kafka := node.Start(t, node.Kafka{}, node.Quick, singleReplicas, restoretest.GuideSettings)
	restoreFixture(t, kafka).FollowGuide(kafka.Dir())
	restoreFixture(t, kafka).RestoreTwiceAtOnce(6)
	restoreFixture(t, kafka).RestoreAfterLoss(kafka)
}

func TestOldRecordsStayOnKafka(t *testing.T) {
	t.Parallel()
	kafka := node.Start(t, node.Kafka{}, node.Quick, singleReplicas, restoretest.RetentionSettings)
	restoreFixture(t, kafka).KeepOldRecords()
}
