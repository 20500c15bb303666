package scenario

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// rejectsVoterID starts a broker with the id of a controller that its settings do not name.
func rejectsVoterID(t *testing.T, c *cluster.Cluster) {
	voter, n := c.Controllers[0], c.AddBroker(cluster.Go)
	delete(n.Settings, "controller.quorum.voters")
	n.Settings["controller.quorum.bootstrap.servers"], n.Settings["node.id"] = voter.VoterAddr, fmt.Sprint(voter.ID)
	n.Format(t)
	n.Launch(t)
	if n.AwaitExit(t) == nil || !strings.Contains(n.Log(), "voters [") ||
		!strings.Contains(n.Log(), "kafka-metadata-quorum") {
		t.Errorf("the broker did not refuse the id:\n%s", n.Log())
	}
}

// refetchesMetadata corrupts the metadata of a broker, lets it fetch a snapshot, and starts the controller's program on
// the result.
func refetchesMetadata(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	eventually.True(t, "a snapshot of the controller", func() bool {
		controller := c.Controllers[0]
		return len(controller.Glob(controller.MetadataFile("*[1-9]*.checkpoint"))) > 0 // not the one at offset 0
	})
	leave := func() { // without waiting for the end of the session
		n.Stop(t)
		_, err := c.Request(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: n.ID})
		must.Succeed(t, err)
	}
	leave()
	must.Succeed(t, vfs.ReplaceFile(n.FS, n.MetadataFile(layout.MetadataSnapshotName(1<<40, 1)), nil))
	n.Start(t)
	if len(n.Glob(n.MetadataFile("cut-*"))) == 0 || !strings.Contains(n.Log(), "metadata snapshot fetched") {
		t.Fatalf("the broker did not replace its metadata:\n%s", n.Log())
	}
	leave()
	n.Program = c.Controllers[0].Program
	n.Start(t)
}
