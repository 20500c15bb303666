//go:build oracle

package relay

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tierednode"
)

// These are the two ways in which Kafka loses remote records and Tidemark does not.
func TestKafkaLosesRemoteRecordsThroughItsCleanupPolicy(t *testing.T) {
	t.Parallel()
	n := node.New(t, node.Kafka{}, node.Quick)
	settings := withPlugin(t, n.Settings, t.TempDir())
	f := tierednode.New(t, n, s3test.Fake(t))
	n.Settings = settings
	f.Start()
	f.Create()
	f.Write(42)
	f.AwaitCopies()
	local := f.LocalBases()[0]

	f.MustConfigure("cleanup.policy", "", "retention.bytes", "10000")
	f.AwaitOffset(tierednode.Earliest, "an empty policy deletes", func(got int64) bool { return got > 0 })

	inherit := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "cleanup.policy"}}
	must.Succeed(t, must.Value(kadm.NewClient(n.Client(t)).AlterTopicConfigs(t.Context(), inherit,
		tierednode.Topic))[0].Err)
	if got, err := f.Offset(tierednode.Earliest); err != nil || got >= local {
		t.Fatalf("no remote records are left: the log starts at %d (%v)", got, err)
	}
	n.Settings["log.cleanup.policy"] = "compact"
	f.Restart()
	f.AwaitOffset(tierednode.Earliest, "the default compact forgets", func(got int64) bool { return got == local })
}
