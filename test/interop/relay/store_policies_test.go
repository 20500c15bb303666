//go:build oracle

package tiers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/oracle"
)

// These are the two ways in which Kafka loses remote records and Tidemark does not; see "Tiered storage" in
// doc/reference/compatibility.md.
func TestKafkaLosesRemoteRecordsThroughItsCleanupPolicy(t *testing.T) {
	t.Parallel()
	k, w, root := oracle.Get(t, oracle.Version), newWorld(t), t.TempDir()
	start := func(defaultPolicy string) *oracle.Node {
		props := k.AivenStorage(t, root)
		props["log.cleanup.policy"], props["rlmm.config.remote.log.metadata.topic.num.partitions"] = defaultPolicy, "3"
		node := k.Start(t, oracle.NodeOptions{Dir: w.dir, Properties: props})
		w.connect(node.Addr, node.Log)
		return node
	}
	node := start("delete")
	w.create()
	w.write(42)
	w.awaitCopies()
	local := w.localBases()[0]

	w.mustConfigure("cleanup.policy", "", "retention.bytes", "10000")
	w.awaitOffset(earliest, "an empty policy deletes", func(got int64) bool { return got > 0 })

	inherit := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "cleanup.policy"}}
	if err := must(w.admin().AlterTopicConfigs(t.Context(), inherit, topic))[0].Err; err != nil {
		t.Fatal(err)
	}
	if got, err := w.offset(earliest); err != nil || got >= local {
		t.Fatalf("no remote records are left: the log starts at %d (%v)", got, err)
	}
	node.Stop(t)
	start("compact")
	w.awaitOffset(earliest, "the default compact forgets", func(got int64) bool { return got == local })
}
